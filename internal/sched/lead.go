package sched

import (
	"cmp"
	"math"
	"slices"
	"time"
)

const (
	// request is the size in bytes of typical small traffic.
	request = 1 << 10
	// demandMemory is how long the load takes to fade.
	demandMemory = time.Second
	// tolerance is how much slower than the quickest path the lead may be, in return for shorter stalls.
	tolerance = 1.15
)

// demand describes the session's recent load. Its sums decay.
type demand struct {
	peak float64 // bytes that were waiting or in flight at one time
	at   time.Duration

	busyPaths int
	idleSince time.Duration
	// sends counts batches and chunks. idle is the part of elapsed, in seconds, with none of them in flight.
	sends, idle, elapsed float64
}

func (d *demand) countSend() { d.sends++ }

func (d *demand) pathBusy(now time.Duration) {
	if d.busyPaths++; d.busyPaths == 1 {
		d.idle += (now - max(d.idleSince, d.at)).Seconds()
	}
}

func (d *demand) pathIdle(now time.Duration) { d.busyPaths, d.idleSince = d.busyPaths-1, now }

// sample records the bytes that are waiting or in flight. It returns the factor by which the sums have decayed.
func (d *demand) sample(now time.Duration, bytes uint64) (keep float64) {
	elapsed := (now - d.at).Seconds()
	if d.busyPaths == 0 {
		d.idle += (now - max(d.idleSince, d.at)).Seconds()
	}
	keep = math.Exp(-elapsed / demandMemory.Seconds())
	d.peak, d.at = max(d.peak*keep, float64(bytes)), now
	d.sends, d.idle, d.elapsed = d.sends*keep, d.idle*keep, (d.elapsed+elapsed)*keep
	return keep
}

func (d *demand) size() float64 { return max(d.peak, request) }

// slack returns the seconds that a request may take without costing throughput: the time until the next one, if the application pauses.
func (d *demand) slack() float64 {
	if d.idle <= d.elapsed/8 {
		return 0
	}
	return d.elapsed / max(d.sends, 1e-3)
}

// chooseLead picks, among the carriers that keep up with the load about as well as any, the one whose slowest transfers end first.
// Throughput comes first: a lossy path leads if the clean ones are much slower, and its stalls then count against nothing.
func (s *Scheduler) chooseLead(now time.Duration) {
	// A path of unknown capacity is not taken to be faster than those that are known. Leading, it would get a window that it cannot carry.
	assumed := 0.0
	for _, p := range s.carriers {
		if p.rate.limit {
			assumed = max(assumed, p.goodput(0))
		}
	}
	expected := func(p *Path) float64 { return p.latency() + s.demand.size()/p.goodput(cmp.Or(assumed, assumedRate)) }
	quickest := math.Inf(1)
	for _, p := range s.carriers {
		quickest = min(quickest, expected(p))
	}
	old, limit, least := s.lead, max(quickest*tolerance, s.demand.slack()), math.Inf(1)
	s.lead = nil
	for _, p := range s.carriers {
		mean := expected(p)
		worst := mean + p.stall()
		if p.behindPeer() { // our replies do not pass through that queue, so it must not drive them onto a lossy path
			mean -= p.rtt.value.Seconds()
		}
		if mean <= limit && worst < least {
			s.lead, least = p, worst
		}
	}
	if s.lead == old || !slices.Contains(s.carriers, old) || s.demand.size() < minChunk { // rates do not decide for a light load
		s.regret.add(now, 0)
		return
	}
	// Rates are noisy, and one stall undoes much of a gain. So the lead stays until keeping it has cost as much as that stall would.
	if s.regret.add(now, expected(old)/(tolerance*expected(s.lead))-1); s.regret.seconds < s.lead.stall()-old.stall() {
		s.lead = old
	} else {
		s.regret.seconds = 0
	}
}

// regret is the time that the load has recently lost because the lead has not changed.
type regret struct {
	seconds float64
	at      time.Duration
}

// add records how much faster another lead would have been since the last call, as a fraction. Without a gain the regret fades.
func (r *regret) add(now time.Duration, gain float64) {
	elapsed := (now - r.at).Seconds()
	if r.at = now; gain > 0 {
		r.seconds += gain * elapsed
	} else {
		r.seconds *= math.Exp(-elapsed / demandMemory.Seconds())
	}
}
