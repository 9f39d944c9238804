package sched

import (
	"slices"
	"time"
)

const (
	// slowFactor is how much slower than another a path must be to add more delay than throughput.
	slowFactor = 16
	// RTTs within rttNoise are equal. Each second beyond rttSlack costs farPenalty more, since TCP needs several round trips to
	// open its window or to repair a loss.
	rttNoise   = 200 * time.Microsecond
	rttSlack   = 5 * time.Millisecond
	farPenalty = 4
	// dwell is the least time between two voluntary moves of the home path.
	dwell = 500 * time.Millisecond
	// assumedRate, in bytes per second, applies until some path has shown its capacity.
	assumedRate = 1e9
)

// Scheduler holds the paths of one session. The zero value has none.
type Scheduler struct {
	paths    []*Path
	carriers []*Path
	rivals   int // paths that are up and have the carriers' role
	ramping  bool
	traffic  uint64 // bytes of application data in both directions
	next     time.Duration

	home      *Path
	peerHome  *Path
	stayUntil time.Duration
	last      *Path // of the latest operation
	run       int   // bytes that may follow it there without a comparison
}

// Add returns a new path. backlog returns the bytes that are queued or in flight on it.
func (s *Scheduler) Add(id int, backlog func() uint64) *Path {
	p := &Path{ID: id, s: s, backlog: backlog}
	s.paths = append(s.paths, p)
	return p
}

// Home returns the path for small traffic, or nil if there is no carrier.
func (s *Scheduler) Home() *Path { return s.home }

// Follow makes the peer's home path ours unless it is worse, so that replies carry acknowledgements. Only one end may call it.
func (s *Scheduler) Follow(p *Path) { s.peerHome = p }

// Deadline returns when Review must be called at the latest, or 0.
func (s *Scheduler) Deadline() time.Duration { return s.next }

// Review selects the carriers and the home path, and starts probes. It reports whether the set of carriers has changed.
func (s *Scheduler) Review(now time.Duration) (changed bool) {
	s.selectRole(now)
	s.setAside(func(p, q *Path) bool {
		return p.rate.limit && p.rate.value < min(q.rate.value/slowFactor, probeLimit/2) && now-q.rate.at <= rateLife &&
			q.rtt.value <= p.rtt.value+rttSlack
	})
	s.setAside(func(p, q *Path) bool { return p.trial.weight(now) == 0 && q.trial.weight(now) > 0 && !q.loss.lossy })
	s.setAside(func(p, q *Path) bool { return p.loss.lossy && (!q.loss.lossy || 4*q.loss.ratio() < p.loss.ratio()) })
	changed = s.weigh(now)
	s.price()
	s.chooseHome(now)
	s.next, s.run = 0, 0
	for _, p := range s.paths {
		if !p.Up {
			continue
		}
		p.refresh(now)
		if t := p.trial.next(now); t != 0 && (s.next == 0 || t < s.next) {
			s.next = t
		}
	}
	return changed
}

// rank orders paths by how much they can be relied on, then by role. Lower is better.
func (p *Path) rank(now time.Duration) int {
	level := 0
	switch {
	case p.trial.blackHole():
		level = 4
	case p.Use == Draining:
		level = 3
	case p.trial.unproven:
		level = 2
	case p.trial.weight(now) == 0:
		level = 1
	}
	return level*int(Unused) + int(p.Use)
}

// selectRole makes carriers of the best-ranked paths, and of all proven paths with the same role.
func (s *Scheduler) selectRole(now time.Duration) {
	var best *Path
	for _, p := range s.paths {
		if p.Up && p.Use < Unused && (best == nil || p.rank(now) < best.rank(now)) {
			best = p
		}
	}
	s.carriers, s.rivals = s.carriers[:0], 0
	for _, p := range s.paths {
		if best == nil || !p.Up || p.Use != best.Use {
			continue
		}
		if s.rivals++; !p.trial.unproven || p.rank(now) == best.rank(now) {
			s.carriers = append(s.carriers, p)
		}
	}
}

// setAside removes each carrier that is worse than one that remains.
func (s *Scheduler) setAside(worse func(p, q *Path) bool) {
	for i, p := range slices.Backward(s.carriers) {
		if slices.ContainsFunc(s.carriers, func(q *Path) bool { return q != p && worse(p, q) }) {
			s.carriers = slices.Delete(s.carriers, i, i+1)
		}
	}
}

// weigh sets the weights relative to the strongest carrier, and reports whether the set of carriers has changed.
func (s *Scheduler) weigh(now time.Duration) (changed bool) {
	most := rampStart
	for _, p := range s.carriers {
		most = max(most, p.trial.weight(now))
	}
	s.ramping = false
	for _, p := range s.paths {
		carries := slices.Contains(s.carriers, p)
		if carries != p.carries {
			changed, p.probe.urgent = true, !carries && p.Up
		}
		if p.carries, p.weight = carries, 0; carries {
			p.weight = max(p.trial.weight(now), rampStart) / most
			s.ramping = s.ramping || p.weight < 1
		}
	}
	return changed
}

// price derives the terms of Finish. A path whose capacity is unknown is taken to be as fast as the fastest, so it gets measured.
func (s *Scheduler) price() {
	fastest, known, nearest := 0.0, false, time.Duration(0)
	for _, p := range s.carriers {
		fastest, known = max(fastest, p.rate.value), known || p.rate.limit
		if rtt := p.rtt.value; rtt != 0 && (nearest == 0 || rtt < nearest) {
			nearest = rtt
		}
	}
	if !known {
		fastest = max(fastest, assumedRate)
	}
	for _, p := range s.carriers {
		if p.perByte = 1 / max(fastest, probeLimit); p.rate.limit {
			p.perByte = 1 / max(p.rate.value, 1)
		}
		extra := p.rtt.value - nearest
		p.delay = (max(extra-rttNoise, 0) + farPenalty*max(extra-rttSlack, 0)).Seconds()
	}
}

func (s *Scheduler) chooseHome(now time.Duration) {
	old := s.home
	if old == nil || !old.carries {
		s.home = nil
	} else if now < s.stayUntil {
		return
	}
	if p := s.peerHome; p != nil && p.weight == 1 {
		s.home = p
	}
	s.peerHome = nil
	for _, p := range s.carriers {
		if p.weight == 1 && (s.home == nil || p.quickerThan(s.home)) {
			s.home = p
		}
	}
	if old != nil && old.carries && s.home != old {
		s.stayUntil, old.probe.urgent = now+dwell, s.home.quickerThan(old)
	}
}

// quickerThan reports whether p would clearly answer q's requests sooner than q does.
func (p *Path) quickerThan(q *Path) bool {
	const request = 1 << 10
	margin := rttNoise
	if q.rtt.count < len(q.rtt.recent) {
		margin = rttSlack
	}
	here := (p.rtt.value*3/2 + margin).Seconds() + float64(request+2*q.rtt.load)*p.perByte
	return p.rtt.count > 0 && here < q.rtt.value.Seconds()+request*q.perByte
}
