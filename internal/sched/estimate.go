package sched

import (
	"slices"
	"time"
)

const (
	// A rate is averaged over rateMemory and stallsAveraged stalls, or each stall of a lossy path would seem to be its end.
	rateMemory     = 25 * time.Millisecond
	stallsAveraged = 4
	// lightLoad is the most traffic, in bytes, beside which a ping measures the path rather than a queue.
	lightLoad = 16 << 10
	// sampleBytes is the least data that measures a rate.
	sampleBytes = 32 << 10
	// rttNoise is how long the hosts themselves may take to react. A shorter delay is no sign of a queue.
	rttNoise = 200 * time.Microsecond
)

// rateEstimate measures bytes acknowledged per second of time with bytes in flight.
type rateEstimate struct {
	value float64
	// limit is set if value is the path's capacity. Otherwise no queue was seen, and value is a lower bound.
	limit bool
	// probed is set if value comes from probes, which show neither what loss costs nor a shaper that refills between two of them.
	probed bool
	// late is set if the data that was timed last took longer than it would without a queue.
	late bool
	// latest is the rate of the latest timed write, with its round trip, or 0.
	latest float64

	// The sample being collected.
	since, busy time.Duration
	bytes       uint64
	area        float64 // bytes in flight × seconds
}

// sampleRate records n acknowledged bytes, and applies the sample if it is complete. unqueued is the longest that a byte stays in flight
// on a path without a queue. Acks come in bursts, so a sample outlasts the stay of its bytes.
func (p *Path) sampleRate(now time.Duration, n, inFlight uint64, unqueued time.Duration) {
	r, elapsed := &p.rate, now-p.rate.since
	r.since, r.busy, r.bytes = now, r.busy+elapsed, r.bytes+n
	r.area += float64(inFlight) * elapsed.Seconds()
	busy, stay := r.busy.Seconds(), r.area/float64(r.bytes) // Little's law
	sample, delayed := float64(r.bytes)/busy, r.late && stay > unqueued.Seconds()
	small := (r.bytes >= trainRounds*ProbeSize || delayed && !r.limit) && 16*p.inbound < p.outbound // opposing bulk distorts it
	early := (r.bytes >= 1<<20 || small) && r.busy >= rttNoise && busy >= 2*stay
	if r.bytes < sampleBytes || r.busy < 10*time.Millisecond && !early || r.busy < p.rtt.value || delayed && r.busy < 2*p.rtt.value {
		return
	}
	delayed = delayed || sample < r.value*tolerance && p.backlog() > inFlight+uint64(2*sample*unqueued.Seconds()) // a queue at this host
	p.evidence.addData(r.busy, r.bytes, delayed)
	// A light load builds no queue, and one slow sample may be the CPU's fault. Several far slower ones are the path's.
	heavy := r.area/busy >= max(lightLoad, r.value*rttNoise.Seconds())
	queued := delayed && (heavy || p.evidence.ceiling()*degradedFactor/2 < r.value)
	switch {
	// Each stall of a lossy path refills a shaper, so a burst proves nothing there.
	case r.limit && (queued && !r.probed || p.lossy() && (queued || sample > r.value)):
		weight := busy / (busy + rateMemory.Seconds() + stallsAveraged*p.stall())
		r.value, r.probed = p.goodput(0)*(1-weight)+sample*weight, false
	case queued, sample*tolerance > r.value: // a light load upholds no limit, or a path that gets little would never get more
		r.value, r.limit, r.probed = sample, queued || r.limit && (heavy || delayed) && sample < 2*r.value, false
	}
	r.limit = r.limit && (delayed || p.lossy() || 4*p.transit.least*r.value > 1) // nor does a long path that adds no delay to a load
	r.busy, r.bytes, r.area = 0, 0, 0
	if t := &p.probe; !t.running && !p.degraded.holds { // this replaces a train, but a degraded path gets too little data to show a repair
		t.at, t.traffic, t.sent = now, p.s.traffic, p.s.sent
	}
	p.s.priceBytes()
}

// transitEstimate bounds the seconds that each byte in flight adds to a round trip. That shows a capacity which the load never reaches.
// most is 0 before the first sample. previous is a lower bound that awaits a second sample.
type transitEstimate struct{ least, most, previous float64 }

// sampleTransit records that n bytes of data or padding took excess longer than a ping, of which up to doubt may have other causes.
// It takes two samples to raise the estimate, since one may be the CPU's fault.
func (p *Path) sampleTransit(n uint64, excess, doubt time.Duration) {
	t, least, most := &p.transit, max(excess-doubt, 0).Seconds()/float64(n), max(excess, 1).Seconds()/float64(n)
	if t.most == 0 {
		t.previous, t.most = least, most
	}
	t.least = min(max(t.least, min(least, t.previous)), most)
	t.most, t.previous = max(min(t.most, most), t.least), min(max(t.previous, least), most)
	p.s.priceBytes()
}

// sampleWrite records how long the timed write took. The peer may have delayed its Ack by held, or until a later write arrived.
func (p *Path) sampleWrite(took, held time.Duration) {
	n, rtt := p.ahead+p.timed+p.acked-p.mark, p.rtt.value
	if p.rate.latest = float64(n) / max(took-held, rtt).Seconds(); p.acked-p.mark >= lightLoad/4 {
		held = took
	}
	if p.sampleTransit(n, max(took-rtt, rtt/16), held+rtt/16); p.ahead > max(p.timed, sampleBytes) {
		p.transit.most = max(p.transit.most, rtt.Seconds()/float64(n)) // bytes that were on their way do not show that the path takes more
	}
}

// rttEstimate is the round-trip time without queues: any ping can lower it, and only several under light load can raise it.
type rttEstimate struct {
	value   time.Duration // the least of recent; 0: unknown
	typical time.Duration // their median
	noise   float64       // seconds by which they may be wrong
	recent  [4]time.Duration
	count   int
	load    uint64 // beside the latest of recent
}

// Pinged records the round-trip time of a ping that shared the path with load bytes, in either direction.
func (p *Path) Pinged(rtt time.Duration, load uint64) {
	r := &p.rtt
	if load > lightLoad && r.count > 0 && rtt >= r.typical {
		return
	}
	r.recent[r.count%len(r.recent)], r.load = max(rtt, 1), min(load, lightLoad)
	r.count++
	sorted, n := r.recent, min(r.count, len(r.recent))
	slices.Sort(sorted[:n])
	if r.value, r.typical, r.noise = sorted[0], sorted[n/2], rttNoise.Seconds()/2; n > plainRounds {
		r.noise = min(r.noise, 4*(r.typical-r.value).Seconds())
	}
}

// behindPeer reports whether the round-trip time may be mostly a queue of the peer's data. Pings cannot tell: the path may have been
// busy since it came up, and a shaper that has passed a burst holds an answer back with no data ahead of it.
func (p *Path) behindPeer() bool {
	return p.inbound*p.rtt.value.Seconds() > lightLoad/4
}
