package sched

import (
	"cmp"
	"math"
)

const (
	// Small traffic leaves its path for a gain of as much time as the fastest carrier needs for spillBytes.
	spillBytes = 32 << 10
	// runBytes of small operations share one decision.
	runBytes = 2 << 10
	// A batch occupies its path for at most batchMargins times that gain, so that a slow path does not hold up a far faster one.
	batchMargins = 4
	// An unconfirmed capacity is believed for as much data as the path has shown to deliver in trialMargins times that gain: enough to
	// measure more, and little to trap if the guess is wrong.
	trialMargins = 20
	// On a long path it is believed for trialRoundTrips, because less would not keep the path busy, and so could not show more.
	trialRoundTrips = 3
)

// Finish estimates the seconds until a carrier would have delivered n more bytes, apart from the delay that all have in common.
func (p *Path) Finish(n uint64) float64 {
	if p.exhausted() {
		return math.Inf(1)
	}
	backlog := p.backlog()
	return float64(backlog+n)*p.price(backlog) + p.delay
}

// exhausted reports whether a path that is ramping up has used up its share.
func (p *Path) exhausted() bool { return p.weight < 1 && p.allowance <= 0 }

// price returns the seconds that each byte takes behind a backlog.
//
// A capacity that data has not confirmed is believed only for a share of it, which measures the path and grows with each sample.
func (p *Path) price(backlog uint64) float64 {
	shown := p.rate.latest
	if !p.rate.probed {
		shown = cmp.Or(max(shown, p.rate.value), probeLimit)
	}
	if backlog >= sampleBytes && shown > 0 && float64(backlog) >= shown*p.trialTime() {
		return max(p.perByte, 1/shown)
	}
	return p.perByte
}

// trialTime returns the seconds of backlog for which an unconfirmed capacity is believed.
func (p *Path) trialTime() float64 {
	return max(trialMargins*p.s.margin, trialRoundTrips*p.rtt.value.Seconds())
}

// soonest returns the carrier that would deliver n bytes first, giving preferred a head start.
func (s *Scheduler) soonest(preferred *Path, n uint64) *Path {
	if len(s.carriers) <= 1 {
		return preferred
	}
	best, least := preferred, preferred.Finish(n)-s.margin
	for _, p := range s.carriers {
		if p != preferred && least > 0 && p.Finish(n) < least {
			best, least = p, p.Finish(n)
		}
	}
	return best
}

// Pick returns the path for an operation or a control frame of n bytes, or nil if there is no carrier.
func (s *Scheduler) Pick(n int) *Path {
	if len(s.carriers) <= 1 {
		return s.home
	}
	s.run -= n
	if s.run < 0 {
		if s.last == nil || !s.last.carries || s.home.backlog() == 0 {
			s.last = s.home
		}
		s.last, s.run = s.soonest(s.last, uint64(n)), runBytes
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
	if f.On == nil || !f.On.carries || f.InFlight < runBytes { // a trickle always has something in flight, and would never move
		f.On = s.home
	}
	best := s.soonest(f.On, f.Next)
	if best == nil || hasRoom(best) {
		return best
	}
	var other *Path
	least := best.Finish(f.Waiting / 2) // this batch holds up all that waits, whose average byte has half of it ahead
	for _, p := range s.carriers {
		if t := p.Finish(f.Next); t < least && hasRoom(p) {
			other, least = p, t
		}
	}
	return other
}

// Move returns the best path for a flow that keeps to one path at a time, or nil if there is no carrier.
func (s *Scheduler) Move(f Flow) *Path {
	if f.On == nil || !f.On.carries {
		return s.soonest(s.home, f.Waiting)
	}
	for _, p := range s.carriers {
		if p != f.On && p.weight == 1 && p.Finish(f.InFlight+f.Next)*clearGain+s.margin < f.On.Finish(f.Next) {
			return p
		}
	}
	return f.On
}

// Batch returns how many bytes of messages may follow one choice of this path.
func (p *Path) Batch() float64 { return batchMargins * p.s.margin / p.perByte }
