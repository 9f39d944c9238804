package group

import (
	"cmp"
	"slices"
	"time"

	"railyard/endpoint"
)

const (
	// A link is slow once it has fallen behind slowShare of the origin's rate by minPatience's worth of data. Each change of source stalls
	// the nodes behind it, so a brief dip must not cause one.
	slowShare   = 0.7
	minPatience = 250 * time.Millisecond
	minSlack    = 2 * time.Millisecond
	// maxStalls is how often in a row a node may get nothing from its peers before it turns to the origin.
	maxStalls           = 3
	fast, suspect, slow = 0, 1, 2 // the standings of nodes
	// Passing data through one more node takes as long as sending hopCost bytes, plus two round trips at nominalRate bytes per second.
	hopCost, nominalRate = 192 << 10, 12.5e6
)

// plan decides which node fetches a version from which. The nodes form a chain behind the origin, or a tree if the data is small for their
// number. A node that holds up others moves to the end, and the next plan begins with the order and the rate of this one. The zero
// value, the plan of inline data, does nothing. Owner: Group.mu.
type plan struct {
	version             uint64
	size, fanOut, moves int
	order               []*relay
	roundTrip, patience time.Duration // patience grows with each move, so that moves that do not help die down
	slack               time.Duration // is to the end of a copy what patience is to its progress
	// rate is what the origin can send, in bytes per second. Since sampled, it has sent that many bytes.
	rate                    float64
	sampled                 time.Time
	sent, samples, explored int // explored is the number of samples at the last change of the first node
}

// relay is one node in a plan.
type relay struct {
	session *endpoint.Endpoint
	members []*incarnation // those that have the version, or are getting it
	source  *relay         // nil: the origin
	peer    hostID         // the source that its place gives it
	// It had have bytes when it was last seen, and base when its link changed or was blamed, at since. It is now debt seconds behind.
	have, base          int
	seen, since         time.Time
	debt                float64
	prompt, reconnected bool // no link on its way from the origin has been slow; it has reached its peer since it stalled
	reputation
}

// reputation is what a node takes along to the next plan.
type reputation struct {
	standing, moved int // the order is by these; moved is the number of its last move
	// lags counts its slow links in a row, stalls those that carried nothing, and complaints those since it was last a fast source.
	lags, stalls, complaints int
	accused                  *endpoint.Endpoint // the source of its last complaint
}

// start enters the first members, and returns the largest piece that a node should fetch.
func (p *plan) start(version uint64, size int, members []*incarnation, last *plan) (maxPiece int) {
	var roundTrips []time.Duration
	*p = plan{version: version, size: size, moves: last.moves, rate: last.rate, samples: last.samples, explored: last.explored}
	for _, in := range members {
		p.add(in, min(len(last.order), suspect))
		roundTrips = append(roundTrips, in.roundTrip)
	}
	for _, old := range last.order {
		r := cmp.Or(p.at(old.session), new(relay))
		r.reputation = old.reputation
		if old.reconnected {
			r.stalls = 0
		}
	}
	p.sort()
	p.tryAnotherFirst()
	p.roundTrip = append(slices.Sorted(slices.Values(roundTrips)), 0)[len(members)/2]
	p.patience, p.slack, p.sampled = minPatience+8*p.roundTrip, max(last.slack-last.slack/32, minSlack), time.Now()
	for fanOut, least := 1, 0; fanOut <= 16; fanOut *= 2 {
		depth := 1
		for reached, level := 1, fanOut; reached < len(p.order); reached, level = reached+level, level*fanOut {
			depth++
		}
		if cost := fanOut*size + depth*(hopCost+int(2*p.roundTrip.Seconds()*nominalRate)); least == 0 || cost < least {
			least, p.fanOut, maxPiece = cost, fanOut, size/16/depth // a piece waits at each hop until it is complete
		}
	}
	return maxPiece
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
	return p.size - cmp.Or(p.find(in), &relay{have: p.size}).have
}

// add enters a member, and forgets those that have ended. One on the owner's node copies from the origin, and needs no place.
func (p *plan) add(in *incarnation, standing int) {
	if in.session == nil || p.find(in) != nil {
		return
	}
	p.remove(func(other *incarnation) bool { return other.ctx.Err() != nil })
	if r := p.at(in.session); r != nil {
		r.members = append(r.members, in)
		return
	}
	p.order = append(p.order, &relay{session: in.session, members: []*incarnation{in}, seen: time.Now(), since: time.Now()})
	p.move(p.order[len(p.order)-1], standing)
}

func (p *plan) remove(gone func(*incarnation) bool) {
	p.order = slices.DeleteFunc(p.order, func(r *relay) bool {
		r.members = slices.DeleteFunc(r.members, gone)
		return len(r.members) == 0
	})
}

// move puts a node last among those of a standing.
func (p *plan) move(r *relay, standing int) {
	p.moves++
	r.standing, r.moved = standing, p.moves
	p.sort()
}

func (p *plan) sort() {
	slices.SortFunc(p.order, func(a, b *relay) int { return cmp.Or(a.standing-b.standing, a.moved-b.moved) })
}

// source returns the host from which a member should fetch now.
func (p *plan) source(in *incarnation) (host hostID) {
	r := p.find(in)
	if r == nil {
		return host
	}
	var sources []*relay
	var hosts []hostID
	answers := func(in *incarnation) bool { return in.ctx.Err() == nil && !in.silentFor(p.patience) }
	for _, earlier := range slices.Clone(p.order[:slices.Index(p.order, r)]) {
		// Only a slow node waits for a laggard to catch up. A node's own source is never behind it, although its last report may be.
		usable := earlier.standing == fast || earlier.have >= r.have || earlier == r.source || r.standing == slow
		if i := slices.IndexFunc(earlier.members, answers); i < 0 { // if it returns, it is behind its followers
			p.move(earlier, slow)
		} else if m := earlier.members[i]; usable && earlier.stalls < maxStalls && (m.target == p.version || m.version == p.version) {
			sources, hosts = append(sources, earlier), append(hosts, hostID{m.host.Address, m.host.Id, m.via})
		}
	}
	var source *relay
	if n := len(sources); n > 0 {
		// A node that is cut off from its peers waits, so that it does not take the origin's bandwidth from a whole chain.
		r.peer = hosts[(n-1)/p.fanOut]
		if r.stalls < maxStalls || n > 1 && sources[0].have < p.size {
			source, host = sources[(n-1)/p.fanOut], r.peer
		}
	}
	if source != r.source {
		r.source, r.base, r.since, r.debt = source, r.have, time.Now(), 0
	}
	return host
}

// observe records the progress that a member has reported, and judges the link to its node.
func (p *plan) observe(in *incarnation, have int) {
	r, now := p.find(in), time.Now()
	if r == nil || r.have == p.size && have == p.size {
		return
	}
	gained, elapsed, backlog, followers := max(have-r.have, 0), now.Sub(r.seen), p.size-have, 0
	for _, other := range p.order {
		if other == r || other.source == r.source && (other.have < p.size || have == p.size) {
			followers++
		}
	}
	r.have, r.seen = have, now
	if r.source == nil {
		p.measure(gained, followers, r, now)
	} else {
		backlog = r.source.have - have
	}
	share := max(p.rate, 1) / float64(followers)
	if backlog <= 0 || backlog < 4*gained && float64(backlog) < share*p.patience.Seconds()/3 { // it takes all that there is
		r.debt = 0
	} else {
		r.debt = max(r.debt+slowShare*elapsed.Seconds()-float64(gained)/share, 0)
	}
	// Polls are too rare to judge a short transfer, but its end shows whether the link has delayed it.
	lasted, due := now.Sub(r.since).Seconds(), float64(have-r.base)/share
	source, allowed := cmp.Or(r.source, &relay{have: p.size, prompt: true}), (p.slack+8*p.roundTrip).Seconds()+due*(1-slowShare)
	late := due < 4*p.patience.Seconds() && min(lasted-due, now.Sub(source.seen).Seconds()) > allowed
	switch complete := have == p.size; {
	case r.debt > p.patience.Seconds()+min(2*usualPiece/share, 1): // progress shows a piece at a time
		p.blame(r, now)
	case r.source == nil && r != p.order[0]:
	case complete && late && source.prompt && source.have == p.size && (r.source != nil || p.order[len(p.order)-1].stalls < maxStalls):
		p.slack = min(p.slack+p.slack/8, minPatience)
		p.blame(r, now)
	case complete && !late && source.prompt || lasted > p.patience.Seconds() && due > slowShare*lasted:
		r.prompt, r.lags, r.stalls, r.accused, source.standing, source.complaints = true, 0, 0, nil, fast, 0
	}
}

// measure follows the origin's rate. A short sample counts only if it covers much data of each reader, since progress shows in bursts.
func (p *plan) measure(gained, readers int, r *relay, now time.Time) {
	elapsed := now.Sub(p.sampled)
	p.sent += gained
	if elapsed < p.patience && (r.have < p.size || r != p.order[0] || p.sent/readers < min(p.size/2, 2*usualWindow)) {
		return
	}
	sample := float64(p.sent) / max(elapsed, time.Microsecond).Seconds()
	rise := sample - cmp.Or(p.rate, sample)
	p.rate, p.sampled, p.sent = sample-rise+max(rise/2, rise/32), now, 0 // it rises fast, and falls slowly
	if p.samples == 0 {                                                  // most of its first window may have arrived out of order
		sample = min(4*sample, usualWindow/p.patience.Seconds())
	}
	p.samples++
	if float64(p.size-r.have) > 8*p.patience.Seconds()*max(p.rate, sample) {
		p.tryAnotherFirst()
	}
}

// tryAnotherFirst swaps the first node with the middle one, ever more rarely. Only that shows whether the rate is the first node's limit.
func (p *plan) tryAnotherFirst() {
	if middle := len(p.order) / 2; p.samples > 16*p.explored && middle > 0 && p.order[middle].standing == p.order[0].standing {
		p.order[0].moved, p.order[middle].moved, p.explored = p.order[middle].moved, p.order[0].moved, p.samples
		p.sort()
	}
}

// blame moves one end of a slow link. The receiver is at fault if the source that it has accused before has turned out to be fast, or if it
// keeps lagging. Until then it tries another source, and a source is at fault once two receivers have complained.
func (p *plan) blame(r *relay, now time.Time) {
	source, last, accused, stalled := r.source, r == p.order[len(p.order)-1], p.at(r.accused), r.have == r.base
	r.base, r.since, r.debt, r.lags = r.have, now, 0, r.lags+1
	if !last {
		p.patience += p.patience / 16
	}
	if source == nil {
		p.rate /= 2 // the origin may have become slower
	} else if stalled {
		r.stalls++
	} else {
		r.stalls = 0
	}
	if source == nil || r.stalls > 1 || r.lags > maxStalls || accused != nil && accused.complaints == 0 {
		p.move(r, slow)
		return
	}
	p.move(r, suspect)
	r.accused, source.complaints = source.session, source.complaints+1
	if source.complaints%2 == 0 {
		p.move(source, slow)
	} else if last { // no other receiver would show whether it is fast
		p.move(source, max(source.standing, suspect))
	}
}
