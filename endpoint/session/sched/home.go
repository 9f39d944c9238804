package sched

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// This file chooses the home path, which carries small traffic.
//
// A session does not see what others have queued on a NIC. If all preferred their first path, a node with many peers would leave its other
// NICs idle. So each session is dealt an order of preference, which decides among paths that are equally good.

const (
	// rttSlack is the noise that is assumed while the home path has had only a few pings.
	rttSlack = 5 * time.Millisecond
	// A ping may wait behind a light load on each of its pingLegs, out and back, and would do so on any path that took that load.
	pingLegs = 2
)

// deal is what the order of preference follows from.
type deal struct{ turn, rivals int }

// Home returns the path for small traffic, or nil if there is no carrier.
func (s *Scheduler) Home() *Path { return s.home }

// Follow makes the peer's home path ours unless it is worse, so that replies carry acknowledgements. Only one end may call it.
func (s *Scheduler) Follow(p *Path) { s.peerHome = p }

// Deal is an input of the next Review. Sessions with consecutive turns prefer consecutive paths, and one with turn 0 the first. busy
// is how many sessions use the node's NICs.
func (s *Scheduler) Deal(turn, busy int) {
	s.turn, s.busy = turn, busy
	s.spreads = s.spreads || turn != 0
}

// Carriers returns the paths that take application data, in the order of preference. The result is valid until the next Review.
func (s *Scheduler) Carriers() []*Path { return s.carriers }

// Advance returns the index of the carrier at which an operation of so many parts begins. One with few parts takes only the first
// carriers, and the deal is too coarse to spread such a load. So a session that shares its NICs goes round the order of preference.
func (s *Scheduler) Advance(parts int) (first int) {
	if !s.spreads || parts >= len(s.carriers) {
		return 0
	}
	first = s.nextPart % len(s.carriers)
	s.nextPart = first + parts
	return first
}

// orderCarriers sorts the carriers by preference. Sessions with the same first choice differ in their second.
func (s *Scheduler) orderCarriers() {
	if !s.spreads {
		return
	}
	before := s.dealt
	s.dealt = deal{s.turn, s.rivals}
	n := s.rivals
	for _, p := range s.paths {
		p.wonDraw = p.wonDraw && s.dealt == before
		if !p.rival {
			continue
		}
		i := 0 // the two ends may have added their paths in different orders
		for _, q := range s.paths {
			if q.rival && q.ID < p.ID {
				i++
			}
		}
		if p.choice = (i + n - s.turn%n) % n; p.choice > 0 {
			p.choice = 1 + (p.choice-1+s.turn/n)%(n-1)
		}
	}
	slices.SortFunc(s.carriers, func(p, q *Path) int { return cmp.Compare(p.choice, q.choice) })
}

func (s *Scheduler) chooseHome() {
	if s.home != nil && !s.home.carries {
		s.home = nil
	}
	if p := s.peerHome; p != nil && p != s.left && p.weight == 1 {
		s.home, s.left = p, nil
	}
	s.peerHome = nil
	best := widestOf(s.carriers)
	s.gradeWidths(best)
	for _, p := range s.carriers {
		switch q := s.home; {
		case p.weight != 1 || p == q:
		case q == nil || p.quickerThan(q):
			s.home, s.left = p, nil
		case !p.asGoodAs(q, best):
		case best.exceeds(q):
			s.home = p
		case p.choice < q.choice && !p.wonDraw: // only once, so that noise cannot move the home back and forth
			s.home, s.left, p.wonDraw = p, cmp.Or(s.left, q), true
		}
	}
}

// Width is what measurements say of a path's capacity beside that of the others.
type Width uint8

// The grades. Narrow and Wide leave a gap, in which a path is Ungraded.
const (
	Ungraded Width = iota
	Wide
	Narrow
)

// Width returns this end's grade of the path, if that matters to the choice of a home. An end that sends only requests measures nothing,
// and needs the peer's grades to make the same choice.
func (p *Path) Width() Width { return p.width }

func (s *Scheduler) gradeWidths(best widest) {
	narrow := func(p *Path) bool { return p.transit.least > transitError*best.transit }
	matters := s.spreads || slices.ContainsFunc(s.carriers, narrow)
	for _, p := range s.paths {
		switch probed := p.probe.at != 0 && (p.width == Wide || !p.probe.running) && p.transit.most > 0; {
		case !matters || !p.carries:
			p.width = Ungraded
		case narrow(p):
			p.width = Narrow
		case probed && p.transit.most <= clearGain*best.transit:
			p.width = Wide
		default:
			p.width = Ungraded
		}
	}
}

// widest describes the highest capacity among some paths.
type widest struct {
	speed   uint64  // see Path.speed
	transit float64 // the least transitEstimate.most
}

func widestOf(paths []*Path) widest {
	w := widest{transit: math.Inf(1)}
	for _, p := range paths {
		w.speed = max(w.speed, p.speed())
		if p.transit.most > 0 {
			w.transit = min(w.transit, p.transit.most)
		}
	}
	return w
}

// exceeds reports whether p is known to have a lower capacity.
func (w widest) exceeds(p *Path) bool {
	return p.speed() != 0 && p.speed() < w.speed || cmp.Or(p.width, p.PeerWidth) == Narrow
}

// speed returns the lower of the path's Speeds that are known, or 0.
func (p *Path) speed() uint64 {
	ours, theirs := p.Speeds[0], p.Speeds[1]
	return min(cmp.Or(ours, theirs), cmp.Or(theirs, ours))
}

func (p *Path) speedsKnown() bool { return min(p.Speeds[0], p.Speeds[1]) > 0 }

// asGoodAs reports whether p is as near as q, and is known to have the best capacity: from the speeds of both its NICs, or from the
// probes of either end.
func (p *Path) asGoodAs(q *Path, best widest) bool {
	near := p.rtt.count > 0 && p.rtt.value.Seconds()+p.risk <= q.latency()*tolerance+q.risk
	if !near || best.exceeds(p) || !p.s.fast.includes(p.perByte) || q.quickerThan(p) {
		return false
	}
	return p.speedsKnown() || cmp.Or(p.width, p.PeerWidth) == Wide
}

// quickerThan reports whether p would clearly answer q's requests sooner than q does.
func (p *Path) quickerThan(q *Path) bool {
	clearly := p.latency() * (clearGain - 1)
	noise := min(clearly+rttNoise.Seconds(), p.latency()*(tolerance-1)+p.rtt.noise+q.rtt.noise)
	if q.rtt.count < len(q.rtt.recent) {
		noise = clearly + rttSlack.Seconds()
	}
	here := p.latency() + p.risk + noise + float64(pingLegs*q.rtt.load)*p.perByte
	gain := min(p.s.demand.peak, lightLoad) * (q.transit.least - transitError*p.transit.most) // from a far higher capacity
	wider := p.transit.most > 0 && gain > max(p.latency()*tolerance+p.risk-q.rtt.value.Seconds(), 0)
	return p.rtt.count > 0 && (wider || here < q.latency()-(q.rtt.typical-q.rtt.value).Seconds()+q.risk)
}
