package group

import (
	"slices"
	"time"

	"railyard/endpoint"
)

const (
	// maxTeam bounds the nodes that all connect to each other.
	maxTeam = 16
	// A relay passes its last piece on when the origin is done, and a late one is noticed after two, so each should have manyPieces. But
	// below cheapPiece, a piece's call and get cost more CPU time than its bytes. A relay then has fewPieces, or more in a large team.
	fewPieces, manyPieces          = 8, 32
	minPiece, cheapPiece, maxPiece = 32 << 10, 128 << 10, 1 << 20
)

// plan divides the nodes into teams for one version. Each piece enters a team through one node, its relay, from which the others fetch it.
// The first team's relays fetch from the origin, and the other teams form a binary tree below that team. A plan never changes: each node
// finds its own way around a source that is late (transfer.go). The zero value is the plan of inline data.
type plan struct {
	size  int
	nodes []*endpoint.Endpoint // node i is in team i % len(teams)
	hosts []hostID             // by node
	teams [][]hostID           // the relays of each
}

// newPlan forms teams from the nodes that have or fetch a version, but for one, which may be nil. Called with the group's lock held.
func newPlan(version uint64, size int, ranks []*rank, but *endpoint.Endpoint) *plan {
	p := &plan{size: size}
	missed := make(map[hostID]int) // the versions before this one that it has yet to handle
	for _, r := range ranks {
		if in := r.running; in != nil && in.ctx.Err() == nil && in.relays && in.target == version && !in.silentFor(silentAfter) &&
			in.session != nil && in.session != but && !slices.Contains(p.nodes, in.session) {
			host := hostID{in.host.Address, in.host.Id, in.via}
			p.nodes, p.hosts, missed[host] = append(p.nodes, in.session), append(p.hosts, host), int(version-min(in.version+1, version))
		}
	}
	p.teams = make([][]hostID, max((len(p.hosts)+maxTeam-1)/maxTeam, 1))
	for i, host := range p.hosts {
		p.teams[i%len(p.teams)] = append(p.teams[i%len(p.teams)], host)
	}
	for i, team := range p.teams { // a small version needs a relay for each piece and a substitute, and each lengthens the offers
		if relays := size/minPiece + 2; relays < len(team) {
			slices.SortStableFunc(team, func(a, b hostID) int { return missed[a] - missed[b] })
			p.teams[i] = team[:relays]
		}
	}
	return p
}

// pieceSize returns the size of each piece but the last.
func (p *plan) pieceSize() int {
	team := len(p.teams[0])
	if team <= 1 { // nobody waits for a relay
		return maxPiece
	}
	size := max(min(p.size/team/max(fewPieces, team), cheapPiece), p.size/team/manyPieces) / minPiece * minPiece
	return min(max(size, minPiece), maxPiece, (p.size+1)/2) // the relay of an only piece could be slow unnoticed
}

// roleOf returns a member's part in the plan. A node in no team fetches from nodes that began earlier, and the owner's from the origin.
func (p *plan) roleOf(in *incarnation, ranks []*rank) (r role) {
	i := slices.Index(p.nodes, in.session)
	if i < 0 && in.session != nil {
		if earlier := newPlan(in.target, p.size, ranks, in.session); len(earlier.nodes) > 1 { // a lone source could be slow unnoticed
			r.Above = earlier.teams[len(earlier.teams)-1]
		}
	} else if team := i % len(p.teams); i >= 0 {
		r.Team, r.Place, r.RoundTrip = p.teams[team], slices.Index(p.teams[team], p.hosts[i]), in.roundTrip
		if team > 0 {
			r.Above = p.teams[(team-1)/2]
		}
	}
	return r
}

// role is a node's part in a plan: its team's relays, its place among them or -1, and those they fetch from, unless that is the origin.
type role struct {
	Team, Above []hostID      `json:",omitempty"`
	Place       int           `json:",omitempty"`
	RoundTrip   time.Duration `json:",omitempty"` // the shortest that the owner has seen to the node
}

// source returns the host from which a node fetches a piece, if it avoids those that are late. The zero value is the origin. The nodes of a
// team relay a piece in a fixed order, and each waits only for earlier ones. So they cannot wait for each other, even if they disagree.
func (r role) source(piece int, late map[hostID]bool) hostID {
	try := 0
	for ; try < len(r.Team) && turn(piece, try, len(r.Team)) != r.Place; try++ {
		if host := r.Team[turn(piece, try, len(r.Team))]; !late[host] {
			return host
		}
	}
	for i := range r.Above { // a substitute begins elsewhere, since the usual relay may have been late for its source
		if host := r.Above[turn(piece, (try+i)%len(r.Above), len(r.Above))]; !late[host] {
			return host
		}
	}
	return hostID{}
}

// turn returns which of n nodes relays a piece at a try, which is below n. The pieces of one node pass to all the others in equal parts.
func turn(piece, try, n int) int {
	if try == 0 {
		return piece % n
	}
	return (piece + 1 + (piece/n+try-1)%(n-1)) % n
}
