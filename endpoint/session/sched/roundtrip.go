package sched

import (
	"cmp"
	"slices"
	"time"
)

const (
	// lightLoad is the most traffic, in bytes, beside which a ping measures the path rather than a queue.
	lightLoad = 16 << 10
	// recentPings in a row must be slow to raise the round-trip time, since one may be the CPU's fault.
	recentPings = 4
	// rttNoise is how long the hosts themselves may take to react. A shorter delay is no sign of a queue.
	rttNoise = 200 * time.Microsecond
	// pingNoise is the most error that one path's round-trip time is allowed, so that two paths differ once they are rttNoise apart.
	pingNoise = rttNoise / 2
	// The error is spreadFactor times the spread of the recent pings if that is less, so steady paths are told apart by microseconds.
	spreadFactor = 4
	// A round trip varies by 1/jitterPart without any queue, which on a long path would pass for the transmission time of a write.
	jitterPart = 16
	// peerQueueBytes is how much of the peer's data per round trip suggests that pings wait behind it. Less is just its requests.
	peerQueueBytes = lightLoad / 4
)

// rttEstimate is the round-trip time without queues: any ping can lower it, and only several under light load can raise it.
type rttEstimate struct {
	value    time.Duration // the least of recent; 0: unknown
	typical  time.Duration // their median
	noise    float64       // seconds by which they may be wrong
	recent   [recentPings]time.Duration
	count    int
	load     uint64 // beside the latest of recent
	outdated bool   // the next ping, or value if that is less, bounds all of recent
}

// Pinged records the round-trip time of a ping that shared the path with load bytes, in either direction.
func (p *Path) Pinged(rtt time.Duration, load uint64) {
	r := &p.rtt
	if r.outdated {
		rtt = min(rtt, cmp.Or(r.value, rtt)) // this ping may have waited behind our own data
		for i := range r.recent {
			r.recent[i] = min(r.recent[i], max(rtt, 1))
		}
		r.outdated = false
	}
	if load > lightLoad && r.count > 0 && rtt >= r.typical {
		return
	}
	r.recent[r.count%len(r.recent)], r.load = max(rtt, 1), min(load, lightLoad)
	r.count++
	sorted, n := r.recent, min(r.count, len(r.recent))
	slices.Sort(sorted[:n])
	r.value, r.typical, r.noise = sorted[0], median(sorted[:n]), pingNoise.Seconds()
	if n > plainRounds {
		r.noise = min(r.noise, spreadFactor*(r.typical-r.value).Seconds())
	}
}

// behindPeer reports whether the round-trip time may be mostly a queue of the peer's data. Pings cannot tell: the path may have been
// busy since it came up, and a shaper that has passed a burst holds an answer back with no data ahead of it.
func (p *Path) behindPeer() bool {
	return p.inbound*p.rtt.value.Seconds() > peerQueueBytes
}
