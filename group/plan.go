package group

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A link is slow once it has fallen behind slowShare of the origin's rate by minPatience's worth of data. Each change of source stalls
	// the nodes behind it, so a brief dip must not cause one.
	slowShare   = 0.7
	minPatience = 250 * time.Millisecond
	// maxStalls is how often in a row a node may get nothing from its peers before it turns to the origin.
	maxStalls = 3
	// Passing data through one more node takes as long as sending hopCost bytes, plus two round trips at nominalRate bytes per second.
	hopCost, nominalRate = 192 << 10, 12.5e6
)

// plan decides which node fetches a version from which. The nodes form a chain behind the origin, or a tree if the data is small for their
// number. Whoever holds up others moves to the end. The zero value, the plan of inline data, does nothing. Owner: Group.mu.
type plan struct {
	size, fanOut, moves int
	order               []*relay
	patience            time.Duration // grows with each move, so that moves that do not help die down
	began, nextTrial    time.Time
	// rate is what the origin can send, in bytes per second. Since sampled, it has sent that many bytes.
	rate    float64
	sampled time.Time
	sent    int
}

// relay is one node in a plan.
type relay struct {
	members []*incarnation // those that have the version, or are getting it
	source  *relay         // nil: the origin
	moved   int            // the number of its last move
	// It had have bytes when it was last seen, and base when its source changed or was blamed. Since then it is debt seconds behind.
	have, base int
	seen       time.Time
	debt       float64
	// lags counts its slow links, stalls those in a row that carried nothing, and victims the nodes that were first slow behind it.
	lags, stalls, victims int
	trial                 time.Time // if set, it has since been fetching from the origin, which shows whose fault a low rate is
}

// start enters the first members, and returns the largest piece that a node should fetch.
func (p *plan) start(size int, members []*incarnation) (maxPiece int) {
	var roundTrips []time.Duration
	for _, in := range members {
		p.add(in, 0)
		roundTrips = append(roundTrips, in.roundTrip)
	}
	slices.Sort(roundTrips)
	roundTrip := append(roundTrips, 0)[len(members)/2]
	p.size, p.patience, p.began, p.sampled = size, minPatience+8*roundTrip, time.Now(), time.Now()
	for fanOut, least := 1, 0; fanOut <= 16; fanOut *= 2 {
		depth := 1
		for reached, level := 1, fanOut; reached < len(p.order); reached, level = reached+level, level*fanOut {
			depth++
		}
		if cost := fanOut*size + depth*(hopCost+int(2*roundTrip.Seconds()*nominalRate)); least == 0 || cost < least {
			least, p.fanOut, maxPiece = cost, fanOut, size/16/depth // a piece waits at each hop until it is complete
		}
	}
	return maxPiece
}

func (p *plan) find(in *incarnation) *relay {
	if i := slices.IndexFunc(p.order, func(r *relay) bool { return slices.Contains(r.members, in) }); i >= 0 {
		return p.order[i]
	}
	return nil
}

// add enters a member, and forgets those that have ended. One on the owner's node copies from the origin, and needs no place.
func (p *plan) add(in *incarnation, lags int) {
	if in.session == nil || p.find(in) != nil {
		return
	}
	p.remove(func(other *incarnation) bool { return other.ctx.Err() != nil })
	if i := slices.IndexFunc(p.order, func(r *relay) bool { return r.members[0].session == in.session }); i >= 0 {
		p.order[i].members = append(p.order[i].members, in)
		return
	}
	p.order = append(p.order, &relay{members: []*incarnation{in}, seen: time.Now()})
	p.move(p.order[len(p.order)-1], lags)
}

func (p *plan) remove(gone func(*incarnation) bool) {
	p.order = slices.DeleteFunc(p.order, func(r *relay) bool {
		r.members = slices.DeleteFunc(r.members, gone)
		return len(r.members) == 0
	})
}

// move puts a node last among those that have lagged as often: never, once, or more.
func (p *plan) move(r *relay, lags int) {
	p.moves++
	r.lags, r.moved = lags, p.moves
	slices.SortFunc(p.order, func(a, b *relay) int { return cmp.Or(min(a.lags, 2)-min(b.lags, 2), a.moved-b.moved) })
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
		if i := slices.IndexFunc(earlier.members, answers); i < 0 { // if it returns, it is behind its followers
			p.move(earlier, 2)
		} else if m := earlier.members[i]; earlier.stalls < maxStalls {
			sources, hosts = append(sources, earlier), append(hosts, hostID{m.host.Address, m.host.Id, m.via})
		}
	}
	var source *relay
	// A node that is cut off from its peers waits, so that it does not take the origin's bandwidth from a whole chain.
	if n := len(sources); n > 0 && r.trial.IsZero() && (r.stalls < maxStalls || n > 1 && sources[0].have < p.size) {
		source, host = sources[(n-1)/p.fanOut], hosts[(n-1)/p.fanOut]
	}
	if source != r.source {
		r.source, r.base, r.debt = source, r.have, 0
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
	if r.have, r.seen = have, now; r.source == nil {
		p.measure(gained, have, now)
	} else {
		backlog = r.source.have - have
	}
	for _, other := range p.order {
		if other == r || other.source == r.source && other.have < p.size {
			followers++
		}
	}
	share := max(p.rate, 1) / float64(followers)
	if backlog <= 0 || gained > 0 && float64(backlog) < share*p.patience.Seconds()/3 { // it takes all that there is
		r.debt = 0
	} else {
		r.debt = max(r.debt+slowShare*elapsed.Seconds()-float64(gained)/share, 0)
	}
	if r.debt > p.patience.Seconds()+min(2*usualPiece/share, 1) { // progress shows a piece at a time
		p.blame(r, now)
	}
}

// measure follows the origin's rate. The first node alone cannot show whether that is its own limit, so if much is left, another node
// competes with it now and then.
func (p *plan) measure(gained, have int, now time.Time) {
	elapsed := now.Sub(p.sampled)
	if p.sent += gained; elapsed < p.patience && (have < p.size || p.rate > 0) {
		return
	}
	sample := float64(p.sent) / max(elapsed, time.Microsecond).Seconds()
	rise := sample - cmp.Or(p.rate, sample)
	p.rate, p.sampled, p.sent = sample-rise+max(rise/2, rise/32), now, 0 // it rises fast, and falls slowly
	var last *relay
	for _, r := range slices.Clone(p.order) {
		if lasted := now.Sub(r.trial); r.trial.IsZero() && r.lags == 0 && r.source != nil {
			last = r
		} else if !r.trial.IsZero() && (lasted >= p.patience && r.have-r.base >= usualWindow || lasted >= 4*p.patience) {
			p.endTrial(r, now)
		}
	}
	if last != nil && now.After(p.nextTrial) && float64(p.size-have) > 8*p.patience.Seconds()*p.rate {
		last.trial, p.nextTrial = now, now.Add(16*now.Sub(p.began))
	}
}

// endTrial judges a node that has been fetching from the origin beside the first one.
func (p *plan) endTrial(r *relay, now time.Time) {
	first, clearly := p.order[0], int(p.rate*now.Sub(r.trial).Seconds()/4)
	if r.trial = (time.Time{}); r.have-first.have > 2*clearly {
		r.lags, r.moved = 0, -p.moves
		p.move(first, first.lags+1)
	} else if r.lags > 0 && r.have-r.base > clearly {
		p.move(r, 0) // its next slow link counts against the source
	}
}

// blame moves one end of a slow link: the receiver, unless it is not the first that has been slow behind this source.
func (p *plan) blame(r *relay, now time.Time) {
	source, stalled := r.source, r.have == r.base
	if r != p.order[len(p.order)-1] {
		p.patience += p.patience / 16
	}
	if r.base, r.debt = r.have, 0; source == nil && r.trial.IsZero() {
		p.rate /= 2 // the origin may have become slower
	} else if source != nil && stalled {
		r.stalls++
	} else {
		r.stalls = 0
	}
	if source != nil && r.lags == 0 {
		if source.victims++; source.victims > 1 {
			p.move(source, 2)
			return
		}
	}
	if p.move(r, r.lags+1); source != nil && !stalled && r.lags > 1 && r.lags&(r.lags-1) == 0 { // ever more rarely
		r.trial = now
	}
}
