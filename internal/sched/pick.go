package sched

import (
	"math"
	"time"
)

const (
	// spillDelay is the gain, in seconds, for which small traffic leaves its path. Operations also leave for a gain of spillBytes.
	spillDelay = 0.001
	spillBytes = 32 << 10
	// runBytes of small operations share one decision.
	runBytes = 2 << 10
)

// Finish estimates the seconds until a carrier would have delivered n more bytes, apart from the delay that all have in common.
//
// A capacity that data has not confirmed is believed only for a bounded share of it. That share measures the path, and grows with each
// sample.
func (p *Path) Finish(n uint64) float64 {
	if p.weight < 1 && p.allowance <= 0 { // it has used up its share
		return math.Inf(1)
	}
	backlog, perByte := p.backlog(), p.perByte
	if r := &p.rate; (r.probed || !r.limit) && r.latest > 0 && float64(backlog) >= max(sampleBytes, p.Window(r.latest)) {
		perByte = max(perByte, 1/r.latest)
	}
	return float64(backlog+n)*perByte + p.delay
}

// soonest returns the carrier that would deliver n bytes first, giving preferred a head start of margin seconds.
func (s *Scheduler) soonest(preferred *Path, n uint64, margin float64) *Path {
	best, least := preferred, preferred.Finish(n)-margin
	for _, p := range s.carriers {
		if p == preferred || least <= 0 {
			continue
		}
		if t := p.Finish(n); t < least {
			best, least = p, t
		}
	}
	return best
}

// Pick returns the path for an operation or a control frame of n bytes, or nil if there is no carrier.
func (s *Scheduler) Pick(n int) *Path {
	if len(s.carriers) < 2 {
		return s.home
	}
	if s.run -= n; s.run < 0 {
		if s.last == nil || !s.last.carries || s.home.backlog() == 0 {
			s.last = s.home
		}
		s.last, s.run = s.soonest(s.last, uint64(n), min(spillDelay, spillBytes*s.last.perByte)), runBytes
	}
	return s.last
}

// Flow describes an ordered queue of messages.
type Flow struct {
	// On is the path of its latest batch, or nil if nothing of it is in flight.
	On *Path
	// Next is the size of its next batch, Waiting that of all batches without a path, and InFlight that of the others.
	Next, Waiting, InFlight uint64
}

// Stripe returns the path for the next batch of a flow whose receiver restores order, or nil if the batch should wait.
func (s *Scheduler) Stripe(f Flow, hasRoom func(*Path) bool) *Path {
	if f.On == nil || !f.On.carries {
		if f.On = s.home; f.On == nil {
			return nil
		}
	}
	best := s.soonest(f.On, f.Next, spillDelay)
	if hasRoom(best) {
		return best
	}
	var other *Path
	least := best.Finish(f.Waiting/2) - spillDelay // all that waits will be held up by this batch
	for _, p := range s.carriers {
		if t := p.Finish(f.Next); t < least && hasRoom(p) {
			other, least = p, t
		}
	}
	return other
}

// Move returns the best path for a flow that keeps to one path at a time, or nil if there is no carrier.
func (s *Scheduler) Move(f Flow) *Path {
	switch {
	case s.home == nil:
		return nil
	case f.On == nil || !f.On.carries:
		return s.soonest(s.home, f.Waiting, spillDelay)
	}
	stay := f.On.Finish(f.Next)
	for _, p := range s.carriers {
		if p != f.On && p.weight == 1 && p.Finish(f.InFlight+f.Next)*3/2+spillDelay < stay {
			return p
		}
	}
	return f.On
}

// Window returns how many bytes keep a path of the given rate busy. It is also the most that a sudden slowdown can trap there.
func (p *Path) Window(rate float64) float64 {
	return rate * max(20*time.Millisecond, 3*p.rtt.value).Seconds()
}
