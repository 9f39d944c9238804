package group

import (
	"cmp"
	"slices"
	"time"

	"railyard/endpoint"
)

// Passing data through one more node takes as long as sending hopCost bytes, plus two round trips at nominalRate bytes per second.
const hopCost, nominalRate = 192 << 10, 12.5e6

// standing is the first key of a plan's order.
type standing int

const (
	fast    standing = iota
	suspect          // at one end of a slow link, or late to join
	slow             // found to be the cause of a slow link
)

// plan decides which node fetches a version from which. The nodes form a chain behind the origin, or a tree if the data is small for their
// number. A node that holds up others moves to the end (blame.go), and the next plan begins with the order and the rate (rate.go) of this
// one. The zero value, the plan of inline data, does nothing. Owner: Group.mu.
type plan struct {
	version             uint64
	size, fanOut, moves int
	order               []*relay
	roundTrip           time.Duration // the members' median
	// patience is how far a link may fall behind during a copy, and slack how late it may finish a short one. Both grow with each move that
	// they cause, so that moves that do not help die down.
	patience, slack time.Duration
	origin          originRate
}

// relay is one node in a plan.
type relay struct {
	session *endpoint.Endpoint
	members []*incarnation // those that have the version, or are getting it
	source  *relay         // nil: the origin
	peer    hostID         // the source that its place gives it
	// It had have bytes when it was last seen, and base when its link changed or was blamed, at since. It is now lag seconds behind.
	have, base  int
	seen, since time.Time
	lag         float64
	prompt      bool // its link has been acquitted, so it does not explain a follower's delay
	reconnected bool // it has reached its peer since it stalled
	reputation
}

// reputation is what a node takes along to the next plan.
type reputation struct {
	standing   standing
	moved      int                // the number of its last move, and the second key of the order
	lags       int                // slow links to it in a row
	stalls     int                // links to it in a row that carried nothing
	complaints int                // slow links from it since its last fast one
	accused    *endpoint.Endpoint // the source of its last slow link
}

// isolated reports whether a node seems unable to reach its peers.
func (r *relay) isolated() bool {
	return r.stalls >= maxStalls
}

// start enters the first members, and returns the largest piece that a node should fetch.
func (p *plan) start(version uint64, size int, members []*incarnation, last *plan) (maxPiece int) {
	*p = plan{version: version, size: size, moves: last.moves, origin: last.origin}
	p.origin.restart(time.Now())
	p.roundTrip = medianRoundTrip(members)
	p.patience = minPatience + 8*p.roundTrip
	p.slack = max(last.slack-last.slack/32, minSlack)
	for _, in := range members {
		p.add(in, fast)
	}
	for _, old := range last.order {
		r := p.at(old.session)
		if r == nil {
			continue
		}
		r.reputation = old.reputation
		if old.reconnected {
			r.stalls = 0
		}
	}
	p.sort()
	p.tryAnotherFirst()
	depth := p.chooseFanOut()
	return size / 16 / depth // a piece waits at each hop until it is complete
}

func medianRoundTrip(members []*incarnation) time.Duration {
	if len(members) == 0 {
		return 0
	}
	var roundTrips []time.Duration
	for _, in := range members {
		roundTrips = append(roundTrips, in.roundTrip)
	}
	slices.Sort(roundTrips)
	return roundTrips[len(members)/2]
}

// chooseFanOut sets the number of followers per node that should finish soonest, and returns the depth of that tree.
func (p *plan) chooseFanOut() (depth int) {
	hop := hopCost + int(2*p.roundTrip.Seconds()*nominalRate)
	least := 0
	for fanOut := 1; fanOut <= 16; fanOut *= 2 {
		levels := 1
		for reached, width := 1, fanOut; reached < len(p.order); width *= fanOut {
			reached += width
			levels++
		}
		cost := fanOut*p.size + levels*hop
		if least == 0 || cost < least {
			least = cost
			p.fanOut = fanOut
			depth = levels
		}
	}
	return depth
}

func (p *plan) find(in *incarnation) *relay {
	if r := p.at(in.session); r != nil && slices.Contains(r.members, in) {
		return r
	}
	return nil
}

func (p *plan) at(session *endpoint.Endpoint) *relay {
	if i := slices.IndexFunc(p.order, func(r *relay) bool { return r.session == session }); i >= 0 {
		return p.order[i]
	}
	return nil
}

// remaining returns how many bytes a member's node was last known to lack.
func (p *plan) remaining(in *incarnation) int {
	if r := p.find(in); r != nil {
		return p.size - r.have
	}
	return 0
}

// add enters a member, and forgets those that have ended. One on the owner's node copies from the origin, and needs no place.
func (p *plan) add(in *incarnation, s standing) {
	if in.session == nil || p.find(in) != nil {
		return
	}
	p.remove(func(other *incarnation) bool { return other.ctx.Err() != nil })
	if r := p.at(in.session); r != nil {
		r.members = append(r.members, in)
		return
	}
	r := &relay{session: in.session, members: []*incarnation{in}, seen: time.Now(), since: time.Now()}
	p.order = append(p.order, r)
	p.move(r, s)
}

// place prepares the plan for an offer to a member, and returns the member's first source.
func (p *plan) place(in *incarnation) hostID {
	p.add(in, suspect) // one that is late must not hold up the others
	return p.source(in)
}

func (p *plan) remove(gone func(*incarnation) bool) {
	p.order = slices.DeleteFunc(p.order, func(r *relay) bool {
		r.members = slices.DeleteFunc(r.members, gone)
		return len(r.members) == 0
	})
}

// move puts a node last among those of a standing.
func (p *plan) move(r *relay, s standing) {
	p.moves++
	r.standing = s
	r.moved = p.moves
	p.sort()
}

func (p *plan) sort() {
	slices.SortFunc(p.order, func(a, b *relay) int { return cmp.Or(cmp.Compare(a.standing, b.standing), a.moved-b.moved) })
}

// source returns the host from which a member should fetch now. The zero value is the origin.
func (p *plan) source(in *incarnation) (host hostID) {
	r := p.find(in)
	if r == nil {
		return host
	}
	var sources []*relay
	var hosts []hostID
	for _, earlier := range p.order[:slices.Index(p.order, r)] {
		m := p.server(earlier)
		if m != nil && p.mayFollow(r, earlier) {
			sources = append(sources, earlier)
			hosts = append(hosts, hostID{m.host.Address, m.host.Id, m.via})
		}
	}
	var source *relay
	if n := len(sources); n > 0 {
		parent := (n - 1) / p.fanOut
		r.peer = hosts[parent]
		// An isolated node waits, so that it does not take the origin's bandwidth from a whole chain.
		if !r.isolated() || n > 1 && sources[0].have < p.size {
			source = sources[parent]
			host = r.peer
		}
	}
	if source != r.source {
		r.source = source
		r.resetLink(time.Now())
	}
	return host
}

// server returns the member through which a node can pass on the plan's version, or nil.
func (p *plan) server(r *relay) *incarnation {
	i := slices.IndexFunc(r.members, func(in *incarnation) bool { return in.ctx.Err() == nil && !in.silentFor(p.patience) })
	if i < 0 || r.isolated() {
		return nil
	}
	if m := r.members[i]; m.target == p.version || m.version == p.version {
		return m
	}
	return nil
}

// mayFollow reports whether r may fetch from a node that is earlier in the order. If that one has less data, r has to wait for it.
func (p *plan) mayFollow(r, earlier *relay) bool {
	// A node's own source is never behind it, although its last report may be.
	if earlier.standing == fast || earlier.have >= r.have || earlier == r.source {
		return true
	}
	// Otherwise the two would share a source, at half the rate. That takes longer if the other keeps up, and the gap is less than the rest.
	catchesUp := earlier.prompt && earlier.lags == 0 && r.have-earlier.have < p.size-r.have
	return r.standing == slow || catchesUp
}
