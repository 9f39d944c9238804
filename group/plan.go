package group

import (
	"slices"
	"time"

	"railyard/endpoint"
)

const (
	// maxTeam bounds the nodes that all connect to each other. minTeam gives each node a second source, or its only one could be slow
	// unnoticed.
	minTeam, maxTeam = 2, 16
	// A node whose round trip exceeds twice that of the next nearer one by siteGap is at another site.
	siteGap = 500 * time.Microsecond
	// A relay passes its last piece on when the origin is done, and a late one is noticed after two, so each should have manyPieces. But
	// below cheapPiece, a piece's call and get cost more CPU time than its bytes. A relay then has fewPieces, or more in a large team.
	fewPieces, manyPieces          = 8, 32
	minPiece, cheapPiece, maxPiece = 32 << 10, 128 << 10, 1 << 20
)

// plan divides the nodes into teams for one version. Each piece enters a team through one node, its relay, from which the others fetch it.
// No team spans two sites, or each of its nodes would fetch across the line between them. The teams of a site form a binary tree. The
// nearest site's first team fetches from the origin, and that of each other site from this team. A plan never changes: each node finds its
// own way around a source that is late (transfer.go). The zero value is the plan of inline data.
//
// Sessions between members stay open. So the nodes whose MaxPeers their teams would use up form another tree in their site, in teams of
// two. That takes five sessions of each while no source is late, and its root fetches from the origin.
type plan struct {
	size  int
	seats map[*endpoint.Endpoint]seat // by node
	teams []team
	sites []site // the nearest first
}

type seat struct {
	host hostID
	team int
}

type team struct {
	relays []hostID
	above  int // the team that they fetch from, or noTeam
}

const noTeam = -1

// site is a range of round trips, from this one to that of the next site. Its teams are consecutive.
type site struct {
	roundTrip time.Duration
	lastTeam  int
}

// newPlan forms teams from the nodes that have or fetch a version, but for one, which may be nil. Called with the group's lock held.
func newPlan(version uint64, size int, ranks []*rank, but *endpoint.Endpoint) *plan {
	p := &plan{size: size, seats: make(map[*endpoint.Endpoint]seat)}
	var members []*incarnation     // one for each node
	missed := make(map[hostID]int) // the versions before this one that it has yet to handle
	for _, r := range ranks {
		if in := r.running; in != nil && in.ctx.Err() == nil && in.host != nil && in.target == version && !in.silentFor(silentAfter) &&
			in.session != nil && in.session != but && p.seats[in.session] == (seat{}) {
			host := hostID{in.host.Address, in.host.Id, in.via}
			members, p.seats[in.session], missed[host] = append(members, in), seat{host: host}, int(version-min(in.version+1, version))
		}
	}
	p.sites = sitesOf(members)
	cramped := make(map[*incarnation]bool)
	for before := -1; len(cramped) > before; { // the others' teams change when a node leaves
		before = len(cramped)
		p.formTeams(members, cramped)
		sessions := p.sessions()
		for _, in := range members {
			if in.filledBy(sessions[p.seats[in.session].team]) {
				cramped[in] = true
			}
		}
	}
	for i, team := range p.teams { // a small version needs a relay for each piece and a substitute, and each lengthens the offers
		if relays := size/minPiece + 2; relays < len(team.relays) {
			slices.SortStableFunc(team.relays, func(a, b hostID) int { return missed[a] - missed[b] })
			p.teams[i].relays = team.relays[:relays]
		}
	}
	return p
}

// sitesOf divides nodes at the gaps between their round trips. A lone node stays with the next nearer ones, or else the next farther ones:
// it adds less than one copy to the load of a line, and as an only source it could be slow unnoticed.
func sitesOf(members []*incarnation) []site {
	sites, trips := []site{{}}, make([]time.Duration, len(members))
	for i, in := range members {
		trips[i] = in.roundTrip
	}
	slices.Sort(trips)
	gapAt := func(i int) bool { return trips[i] > 2*trips[i-1]+siteGap }
	for i := 2; i+1 < len(trips); i++ {
		if gapAt(i) && !gapAt(i+1) {
			sites = append(sites, site{roundTrip: (trips[i-1] + trips[i]) / 2})
		}
	}
	return sites
}

func (p *plan) siteOf(in *incarnation) (i int) {
	for i+1 < len(p.sites) && in.roundTrip >= p.sites[i+1].roundTrip {
		i++
	}
	return i
}

// formTeams seats the members, in place of any earlier teams.
func (p *plan) formTeams(members []*incarnation, cramped map[*incarnation]bool) {
	p.teams = nil
	trunk := noTeam
	for i := range p.sites {
		nodes := func(tight bool) []*incarnation {
			return slices.DeleteFunc(slices.Clone(members), func(in *incarnation) bool { return p.siteOf(in) != i || cramped[in] != tight })
		}
		p.addTree(nodes(true), minTeam, noTeam)
		if root := p.addTree(nodes(false), maxTeam, trunk); i == 0 {
			trunk = root
		}
		p.sites[i].lastTeam = len(p.teams) - 1
	}
}

// addTree deals nodes over as few teams as possible, below another team. It returns the first, or noTeam if there are no nodes.
func (p *plan) addTree(members []*incarnation, teamSize, above int) (first int) {
	if len(members) == 0 {
		return noTeam
	}
	first, teams := len(p.teams), (len(members)+teamSize-1)/teamSize
	p.teams = append(p.teams, team{above: above})
	for i := 1; i < teams; i++ {
		p.teams = append(p.teams, team{above: first + (i-1)/2})
	}
	for i, in := range members {
		s := seat{p.seats[in.session].host, first + i%teams}
		p.seats[in.session], p.teams[s.team].relays = s, append(p.teams[s.team].relays, s.host)
	}
	return first
}

// sessions returns how many peers each node of each team has while no source is late, with the owner.
func (p *plan) sessions() []int {
	sessions := make([]int, len(p.teams))
	for i, t := range p.teams {
		sessions[i] += len(t.relays)
		if t.above == noTeam {
			continue
		}
		// The relays of both teams take turns, so a node meets the same ones again after the least common multiple of their numbers.
		own, above := len(t.relays), len(p.teams[t.above].relays)
		round := own
		for round%above != 0 {
			round += own
		}
		sessions[i] += round / own
		sessions[t.above] += round / above
	}
	return sessions
}

// filledBy reports whether a member's node would refuse every further peer if it had so many.
func (in *incarnation) filledBy(peers int) bool { return in.maxPeers > 0 && peers >= in.maxPeers }

// pieceSize returns the size of each piece but the last.
func (p *plan) pieceSize() int {
	team := 0
	for _, t := range p.teams {
		team = max(team, len(t.relays))
	}
	if team <= 1 { // nobody waits for a relay
		return maxPiece
	}
	size := max(min(p.size/team/max(fewPieces, team), cheapPiece), p.size/team/manyPieces) / minPiece * minPiece
	return min(max(size, minPiece), maxPiece, (p.size+1)/2) // the relay of an only piece could be slow unnoticed
}

// roleOf returns a member's part in the plan. A node in no team fetches from nodes that began earlier, and the owner's from the origin.
func (p *plan) roleOf(in *incarnation, ranks []*rank) (r role) {
	if s, seated := p.seats[in.session]; seated {
		team := p.teams[s.team]
		r.Team, r.Place, r.RoundTrip = team.relays, slices.Index(team.relays, s.host), in.roundTrip
		if team.above != noTeam {
			r.Above = p.teams[team.above].relays
		}
	} else if in.session != nil {
		if earlier := newPlan(in.target, p.size, ranks, in.session); len(earlier.seats) > 1 { // a lone source could be slow unnoticed
			last := earlier.teams[earlier.sites[earlier.siteOf(in)].lastTeam]
			if len(last.relays) < minTeam && last.above != noTeam {
				last = earlier.teams[last.above]
			}
			r.Above, r.RoundTrip = last.relays, in.roundTrip
			if in.filledBy(len(r.Above) + 1) {
				r.Above = r.Above[:min(2, len(r.Above))]
			}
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

// sources returns how many members a node fetches from at once, and so how many fetch from each.
func (r role) sources() int { return max(len(r.Team), len(r.Above)) }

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
