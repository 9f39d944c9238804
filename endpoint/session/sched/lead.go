package sched

import (
	"math"
	"slices"
	"time"
)

const (
	// memory is how long the recent past takes to fade: the load, and each path's traffic and losses.
	memory = time.Second
	// tolerance is how much slower than the quickest path the lead may be, in return for shorter stalls.
	tolerance = 1.15
	// clearGain is how much better an estimate must be before traffic moves for it, because estimates are noisy and a move has a cost.
	clearGain = 1.5
)

// demand describes the session's recent load.
type demand struct {
	peak  float64 // bytes that were waiting or in flight at one time
	sends float64 // batches and chunks per second
	at    time.Duration
}

// fading returns the factor by which the past fades within elapsed.
func fading(elapsed time.Duration) float64 { return math.Exp(-float64(elapsed) / float64(memory)) }

// observe lets the past fade, and records the bytes that are waiting or in flight now.
func (s *Scheduler) observe(now time.Duration, waiting uint64) {
	d, keep := &s.demand, fading(now-s.demand.at)
	for _, p := range s.paths {
		if p.Up {
			waiting += p.backlog()
		}
		p.inbound, p.outbound = p.inbound*keep, p.outbound*keep
		p.sustained.fade(keep)
		p.late.fade(keep)
		p.evidence.shown = max(p.evidence.shown, p.outbound)
	}
	*d = demand{peak: max(d.peak*keep, float64(waiting)), sends: d.sends * keep, at: now}
}

// chooseLead picks, among the carriers that keep up with the load about as well as any, the one whose slowest transfers end first.
// Throughput comes first: a lossy path leads if the clean ones are much slower, and its stalls then count against nothing.
func (s *Scheduler) chooseLead(elapsed time.Duration) {
	// A path of unknown capacity is not taken to be faster than those that are known. Leading, it would get a window that it cannot carry.
	assumed := 0.0
	for _, p := range s.carriers {
		if p.rate.limit {
			assumed = max(assumed, p.known())
		}
	}
	expected := func(p *Path) float64 {
		if assumed > 0 {
			return p.latency() + s.demand.peak/p.goodput(assumed)
		}
		return p.latency() + s.demand.peak*p.perByte
	}
	old, limit, least := s.lead, math.Inf(1), math.Inf(1)
	for _, p := range s.carriers {
		limit = min(limit, expected(p)*tolerance)
	}
	limit = max(limit, 1/(s.demand.sends*tolerance)) // a transfer may also take as long as the application's pauses allow
	s.lead = nil
	for _, p := range s.carriers {
		mean := expected(p)
		worst := mean + p.stall()
		if p.behindPeer() { // our replies do not pass through that queue, so it must not drive them onto a lossy path
			mean -= p.rtt.typical.Seconds()
		}
		if mean <= limit && worst < least {
			s.lead, least = p, worst
		}
	}
	if s.lead == old || !slices.Contains(s.carriers, old) {
		s.regret *= fading(elapsed)
		return
	}
	// Measurements are noisy, and one stall undoes much of a gain. So the lead stays until keeping it has cost as much as that stall would.
	if gain := expected(old)/(tolerance*expected(s.lead)) - 1; gain > 0 {
		s.regret += gain * elapsed.Seconds()
	}
	if s.regret < s.lead.stall()-old.stall() {
		s.lead = old
	} else {
		s.regret = 0
	}
}
