package sched

import (
	"math"
	"slices"
	"time"
)

const (
	// rateLife is how long a rate counts as evidence against other paths.
	rateLife = 3 * time.Second
	// rateMemory is the length of a sample that replaces the estimate entirely.
	rateMemory = 300 * time.Millisecond
	// lightLoad is the most traffic, in bytes, beside which a ping measures the path rather than a queue.
	lightLoad = 16 << 10
)

// rateEstimate measures bytes acknowledged per second of time with bytes in flight.
type rateEstimate struct {
	value float64
	// limit is set if value is the path's capacity. Otherwise no queue was seen, and value is a lower bound.
	limit bool
	at    time.Duration

	// The sample being collected.
	since, busy time.Duration
	bytes       uint64
	area        float64 // bytes in flight × seconds
}

// add reports whether it completed a sample. unqueued is the longest that a byte stays in flight on a path without a queue.
func (r *rateEstimate) add(now time.Duration, n, inFlight uint64, unqueued time.Duration) bool {
	elapsed := now - r.since
	r.since, r.busy, r.bytes = now, r.busy+elapsed, r.bytes+n
	r.area += float64(inFlight) * elapsed.Seconds()
	if r.bytes < 32<<10 || r.busy < 10*time.Millisecond && (r.bytes < 1<<20 || r.busy < 200*time.Microsecond) {
		return false
	}
	sample := float64(r.bytes) / r.busy.Seconds()
	queued := r.area/r.busy.Seconds() >= lightLoad && r.area/float64(r.bytes) > unqueued.Seconds() // Little's law
	switch {
	case queued && r.limit:
		r.value += (sample - r.value) * min(max(float64(r.busy)/float64(rateMemory), 0.3), 1)
		r.at = now
	case queued, sample > r.value:
		r.value, r.limit, r.at = sample, queued || r.limit && sample < 2*r.value, now
	}
	r.busy, r.bytes, r.area = 0, 0, 0
	return true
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

const (
	// A path is lossy from a loss ratio of lossHigh until it falls below lossLow, over about lossMemory packets.
	lossHigh   = 0.005
	lossLow    = 0.0015
	lossMemory = 300
	maxExcuse  = 32 * time.Second
)

// lossEstimate tracks retransmissions. Loss that stops with our own load was congestion, and is excused for a while.
type lossEstimate struct {
	sent, lost float64
	events     int // samples with loss since the ratio was last low
	lossy      bool
	confirmed  bool   // probes were lost too
	acked      uint64 // Path.acked at the last sample
	excuse     time.Duration
	excusedAt  time.Duration
}

func (l *lossEstimate) ratio() float64 { return l.lost / max(l.sent, 1) }

// Transmitted records how many packets the transport has sent, and how many it has lost, since the last call.
func (p *Path) Transmitted(now time.Duration, sent, lost uint64) {
	l := &p.loss
	keep := math.Pow(1-1.0/lossMemory, float64(sent))
	l.sent, l.lost = l.sent*keep+float64(sent), l.lost*keep+float64(lost)
	if lost > 0 {
		l.events++
		l.confirmed = l.confirmed || p.acked-l.acked+p.backlog() < lightLoad
	}
	l.acked = p.acked
	switch {
	case l.ratio() < lossLow:
		if l.lossy && !l.confirmed {
			if now-l.excusedAt > 2*maxExcuse {
				l.excuse = 0
			}
			l.excuse, l.excusedAt = min(max(2*l.excuse, time.Second), maxExcuse), now
		}
		l.events, l.lossy, l.confirmed = 0, false, false
	case l.ratio() >= lossHigh && l.events >= 2 && now >= l.excusedAt+l.excuse:
		l.lossy = true
	}
}
