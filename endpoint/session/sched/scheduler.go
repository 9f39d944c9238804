package sched

import (
	"math"
	"slices"
	"time"
)

// Scheduler holds the paths of one session. The zero value has none.
type Scheduler struct {
	paths    []*Path
	carriers []*Path
	rivals   int // paths with Path.rival
	lead     *Path
	regret   float64 // seconds that the load has recently lost because the lead has not changed
	demand   demand
	takeover judgment
	ramping  bool
	traffic  uint64 // bytes of application data in both directions
	sent     uint64 // and ours alone
	next     time.Duration
	fast     fastCarriers

	home       *Path
	peerHome   *Path
	left       *Path // the home before a draw; the peer is not followed back there
	turn, busy int   // see Deal
	nextPart   int   // see Advance
	spreads    bool  // it has had a turn other than 0
	dealt      deal

	margin float64 // seconds that small traffic must gain to leave its path
	last   *Path   // of the latest operation
	run    int     // bytes that may follow it there without a comparison
}

// Add returns a new path. backlog returns the bytes that are queued or in flight on it.
func (s *Scheduler) Add(id int, backlog func() uint64) *Path {
	p := &Path{ID: id, s: s, backlog: backlog}
	s.paths = append(s.paths, p)
	return p
}

// Deadline returns when Review must be called at the latest, or 0.
func (s *Scheduler) Deadline() time.Duration { return s.next }

// Review selects the carriers and the home path, and starts probes. waiting is the bytes of application data that no path has taken yet.
// It reports whether the set of carriers has changed.
func (s *Scheduler) Review(now time.Duration, waiting uint64) (changed bool) {
	elapsed := now - s.demand.at
	s.observe(now, waiting)
	s.noteDrains()
	s.judge(now)
	s.judgeTakeover(now)
	s.shortenProbation(now)
	s.selectRole(now)
	s.orderCarriers()
	s.dropStalled(now)
	s.priceBytes()
	s.chooseLead(elapsed)
	if s.lead != nil {
		s.priceDelays()
		s.setAside()
	}
	changed = s.weigh(now)
	s.chooseHome()
	s.next, s.run = 0, 0
	for _, p := range s.paths {
		p.overtaken = p.Up && p.stuck(now)
		if !p.Up {
			continue
		}
		p.refresh(now)
		s.reviewBy(p.trial.next(now))
		if p.carries && p.AnswerDue > now {
			s.reviewBy(p.AnswerDue)
		}
		if p.proving() { // data in flight may have put its train off, and an idle session has no other reason for a Review
			s.reviewBy(now + trainTime)
		}
	}
	return changed
}

// reviewBy asks for a Review at a time, unless that is 0 or an earlier one is due.
func (s *Scheduler) reviewBy(at time.Duration) {
	if at != 0 && (s.next == 0 || at < s.next) {
		s.next = at
	}
}

// The levels of reliance on a path, best first. A draining path has the first three again, below those of all others.
const (
	levelSound = iota
	levelWaiting
	levelUnproven
	levelDraining
	_ // draining and waiting
	_ // draining and unproven
	levelBlackHole
)

// rank orders paths by how much they can be relied on, then by role. Lower is better.
func (p *Path) rank(now time.Duration) int {
	level := levelSound
	switch {
	case p.trial.blackHole():
		level = levelBlackHole
	case p.trial.unproven:
		level = levelUnproven
	case p.trial.weight(now) == 0:
		level = levelWaiting
	}
	if p.Use == Draining {
		level += levelDraining
	}
	return level*int(Unused) + int(p.Use)
}

// selectRole makes carriers of the best-ranked paths, and of all that have the same role or stand in for it and whose ramp has begun.
func (s *Scheduler) selectRole(now time.Duration) {
	var best *Path
	for _, p := range s.paths {
		if p.Up && p.Use < Unused && (best == nil || p.rank(now) < best.rank(now)) {
			best = p
		}
	}
	s.carriers, s.rivals = s.carriers[:0], 0
	for _, p := range s.paths {
		p.rival, p.eligible = false, false
		if best == nil || !p.Up || p.Use != best.Use && !p.standsIn() {
			continue
		}
		p.rival = true
		s.rivals++
		if p.trial.weight(now) > 0 || p.rank(now) == best.rank(now) {
			s.carriers, p.eligible = append(s.carriers, p), true
		}
	}
}

// dropStalled removes the carriers that are more likely than another to have stalled.
//
// The order of the answers does not show that, since an idle, near path answers before a busy or distant one. So a path whose answer is not
// due yet is dropped only if one with less doubt would deliver the present load about as soon, counting the wait for that answer.
func (s *Scheduler) dropStalled(now time.Duration) {
	least, most := Unheard, Answering
	for _, p := range s.carriers {
		least = min(least, p.Stall)
		most = max(most, p.Stall)
	}
	if least == most {
		return
	}
	s.priceBytes()
	substitute := math.Inf(1)
	for _, p := range s.carriers {
		if p.Stall == least {
			substitute = min(substitute, s.demand.peak*p.perByte)
		}
	}
	s.carriers = slices.DeleteFunc(s.carriers, func(p *Path) bool {
		wait := (p.AnswerDue - now).Seconds()
		return p.Stall > least && (wait <= 0 || substitute <= wait+rateError*s.demand.peak*p.perByte)
	})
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
		changed = changed || carries != p.carries
		p.carries, p.weight = carries, 0
		if carries {
			p.weight = max(p.trial.weight(now), rampStart) / most
			s.ramping = s.ramping || p.weight < 1
		}
	}
	return changed
}
