package sched

import (
	"slices"
	"time"
)

const (
	// rateLife is how long a rate counts as evidence against other paths.
	rateLife = 3 * time.Second
	// rateMemory is the length of a sample that replaces the estimate entirely.
	rateMemory = 300 * time.Millisecond
	// The rate of a lossy path is averaged over stallsAveraged times the length of a stall, or each stall would seem to be its end.
	// A new estimate may come from a shaper's burst, so it starts with the weight of one stall.
	stallsAveraged = 8
	// lightLoad is the most traffic, in bytes, beside which a ping measures the path rather than a queue.
	lightLoad = 16 << 10
	// sampleBytes is the least data that measures a rate.
	sampleBytes = 32 << 10
)

// rateEstimate measures bytes acknowledged per second of time with bytes in flight.
type rateEstimate struct {
	value float64
	// limit is set if value is the path's capacity. Otherwise no queue was seen, and value is a lower bound.
	limit bool
	// probed is set if value comes from probes, which show neither what loss costs nor a shaper that refills between two of them.
	probed bool
	// latest is the latest sample of data, or 0.
	latest float64
	at     time.Duration
	// averaged is how many seconds of data have been averaged into value since it was last replaced.
	averaged float64

	// The sample being collected.
	since, busy time.Duration
	bytes       uint64
	area        float64 // bytes in flight × seconds
}

// add records n acknowledged bytes, and reports whether the sample is complete.
func (r *rateEstimate) add(now time.Duration, n, inFlight uint64) bool {
	elapsed := now - r.since
	r.since, r.busy, r.bytes = now, r.busy+elapsed, r.bytes+n
	r.area += float64(inFlight) * elapsed.Seconds()
	return r.bytes >= sampleBytes && (r.busy >= 10*time.Millisecond || r.bytes >= 1<<20 && r.busy >= 200*time.Microsecond)
}

// sampleRate applies a complete sample. unqueued is the longest that a byte stays in flight on a path without a queue.
func (p *Path) sampleRate(now, unqueued time.Duration) {
	r := &p.rate
	busy := r.busy.Seconds()
	sample := float64(r.bytes) / busy
	delayed := r.area/float64(r.bytes) > unqueued.Seconds() // Little's law
	p.evidence.addData(now, r.busy, r.bytes, delayed)
	// A light load builds no queue, and one slow sample may be the CPU's fault. Several far slower ones are the path's.
	queued := delayed && (r.area/busy >= lightLoad || p.evidence.ceiling()*degradedFactor/2 < r.value)
	switch {
	// Each stall of a lossy path refills a shaper, so a burst proves nothing there.
	case r.limit && (queued && !r.probed || p.lossy() && (queued || sample > r.value)):
		r.averaged += busy
		memory := max(min(stallsAveraged*p.stall(), p.stall()+r.averaged), busy)
		weight := min(max(busy/rateMemory.Seconds(), 0.3), busy/memory)
		r.value = p.goodput(0)
		r.value, r.probed, r.at = r.value+(sample-r.value)*weight, false, now
	case queued, sample > r.value:
		r.value, r.limit, r.probed, r.at, r.averaged = sample, queued || r.limit && sample < 2*r.value, false, now, 0
	case sample > r.value/2:
		r.at = now
	}
	r.latest, r.busy, r.bytes, r.area = sample, 0, 0, 0
}

// rttEstimate is the round-trip time without queues: any ping can lower it, and only several under light load can raise it.
type rttEstimate struct {
	value  time.Duration // 0: unknown
	recent [4]time.Duration
	count  int
	load   uint64 // beside the latest of recent
}

// Pinged records the round-trip time of a ping that shared the path with load bytes, in either direction.
func (p *Path) Pinged(rtt time.Duration, load uint64) {
	r := &p.rtt
	rtt = max(rtt, 1)
	if load > lightLoad && r.count > 0 && rtt >= r.value {
		return
	}
	r.recent[r.count%len(r.recent)], r.load = rtt, min(load, lightLoad)
	r.count++
	r.value = slices.Min(r.recent[:min(r.count, len(r.recent))])
}

// behindPeer reports whether the round-trip time may be mostly a queue of the peer's data. Pings cannot tell: the path may have been
// busy since it came up, and a shaper that has passed a burst holds an answer back with no data ahead of it.
func (p *Path) behindPeer() bool {
	return p.inbound/demandMemory.Seconds()*p.rtt.value.Seconds() > lightLoad/4
}
