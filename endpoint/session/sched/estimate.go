package sched

import "time"

const (
	// A rate is averaged over rateMemory and stallsAveraged stalls, or each stall of a lossy path would seem to be its end.
	rateMemory     = 25 * time.Millisecond
	stallsAveraged = 4
	// sampleBytes is the least data that measures a rate.
	sampleBytes = 32 << 10
	// sampleTime is how long a sample normally lasts, because a shorter one measures a burst.
	sampleTime = 10 * time.Millisecond
	// burstBytes is more than a shaper's burst, so a fast path that has delivered as much need not wait for sampleTime.
	burstBytes = 1 << 20
	// A sample that is short or delayed lasts sampleFlights times as long as its bytes are in flight, because Acks come in bursts.
	sampleFlights = 2
	// A small sample counts only if we send oneWayFactor times as much as the peer: behind its queue, one shows a false, low limit.
	oneWayFactor = 16

	// Data has queued if it takes queueFactor times as long as a ping and the peer's Ack delay. Less may be jitter.
	queueFactor = 1.5
	// Unsent data for hostQueueFlights flights is a queue too, because behind a small socket buffer no Ack is ever late.
	hostQueueFlights = 2
	// A light load lowers a rate only if it repeatedly finds the path collapseFactor times slower, which the CPU does not explain.
	collapseFactor = degradedFactor / 2
	// Measured rates are noisy, so one contradicts another only if they differ by rateError.
	rateError = 2

	// timedBytes is the least write that is timed, because the transmission of a smaller one is lost in the noise of its round trip.
	timedBytes = lightLoad / 4
	// The peer may hold the Ack of a timed write for lateAckFactor times its Ack delay, because its timer may be late.
	lateAckFactor = 2
	// The timing of single writes and probes is rougher than a rate, so it contradicts another figure only by transitError.
	transitError = 4
)

// rateEstimate measures bytes acknowledged per second of time with bytes in flight.
type rateEstimate struct {
	value float64
	// previous is what value was before the latest measurement.
	previous float64
	// limit is set if value is the path's capacity. Otherwise no queue was seen, and value is a lower bound.
	limit bool
	// probed is set if value comes from probes, which show neither what loss costs nor a shaper that refills between two of them.
	probed bool
	// late is set if the data that was timed last took longer than it would without a queue.
	late bool
	// latest is the rate of the latest timed write, with its round trip, or 0. It assumes that the peer has held the Ack for as long as
	// it may, and burst that it has not. On a short path, they can differ by orders of magnitude.
	latest, burst float64

	// paused is set if the next Ack ends a pause of the path, and skipped if one has been left out since the latest measurement.
	paused, skipped bool

	// ackWait is for how long the latest Ack has queued on its way here, and startWait that of the Ack at which the sample began.
	ackWait, startWait time.Duration

	// The sample being collected.
	since, busy   time.Duration
	bytes         uint64
	area          float64 // bytes in flight × seconds
	processPaused bool    // see Path.ProcessPaused
}

// stay returns the mean seconds that the bytes of the sample were in flight, by Little's law.
func (r *rateEstimate) stay() float64 { return r.area / float64(r.bytes) }

// atPeer returns the rate at which the peer has acknowledged the sample. Acks that have queued behind its data arrive closer together than
// they were sent, and would show a rate that the path does not have.
func (r *rateEstimate) atPeer() float64 {
	return float64(r.bytes) / (r.busy + max(r.startWait-r.ackWait, 0)).Seconds()
}

// AckQueued records for how long the next Ack has waited behind the peer's data.
func (p *Path) AckQueued(wait time.Duration) { p.rate.ackWait = wait }

// sampleRate records n acknowledged bytes, and applies the sample if it is complete. unqueued is the longest that a byte stays in flight
// on a path without a queue.
func (p *Path) sampleRate(now time.Duration, n, inFlight uint64, unqueued time.Duration) {
	r, elapsed := &p.rate, now-p.rate.since
	r.since, r.busy, r.bytes = now, r.busy+elapsed, r.bytes+n
	r.area += float64(inFlight) * elapsed.Seconds()
	p.sustained.add(n, inFlight, elapsed, r.late)
	delayed := r.late && r.stay() > unqueued.Seconds()
	if !p.sampleComplete(delayed) {
		return
	}
	sample := float64(r.bytes) / r.busy.Seconds()
	queuedAtHost := sample < r.value*tolerance && p.backlog() > inFlight+uint64(hostQueueFlights*sample*unqueued.Seconds())
	delayed = delayed || queuedAtHost
	if !delayed || !r.processPaused {
		p.evidence.addData(r.busy, r.bytes, delayed)
	}
	if sample > r.value {
		sample = max(r.value, r.atPeer())
	}
	p.applySample(sample, delayed)
	r.busy, r.bytes, r.area, r.processPaused = 0, 0, 0, false
	r.startWait = r.ackWait
	// The sample replaces a train, but a degraded path gets too little data to show a repair. Nor do rare bursts show a rate against which
	// other paths can be judged.
	shown := p.evidence.probed || p.evidence.shown*rateError >= r.value
	if t := &p.probe; !t.running && !p.degraded.holds && shown {
		t.at, t.traffic, t.sent = now, p.s.traffic, p.s.sent
	}
	p.s.priceBytes()
}

// Paused records that the peer has confirmed a silence of the path. That says nothing about its capacity, so it is not measured. Pauses
// that follow each other or come with packet loss are part of the rate.
func (p *Path) Paused() { p.rate.paused = !p.rate.skipped && !p.lossy() }

// ProcessPaused records that either process has stood still while data was in flight. The sample that this has delayed still steers data,
// but is no evidence against the path.
func (p *Path) ProcessPaused() { p.rate.processPaused = true }

// ForgetLimits turns the carriers' capacities into lower bounds, and their round trips into upper ones, because other traffic has
// left their links.
func (s *Scheduler) ForgetLimits() {
	for _, p := range s.carriers {
		r := &p.rate
		r.limit, r.probed, r.latest, r.paused = false, false, 0, p.acked < p.mark
		r.busy, r.bytes, r.area = 0, 0, 0
		p.sustained, p.late = sustainedRate{}, lateness{}
		p.transit.least, p.transit.previous = 0, 0
		p.rtt.outdated = true
	}
	s.priceBytes()
}

// skipPause restarts the measurements at the Ack that ends a pause, with so many bytes still in flight.
func (p *Path) skipPause(now time.Duration, inFlight uint64) {
	r := &p.rate
	r.paused, r.skipped = false, true
	r.since, r.busy, r.bytes, r.area = now, 0, 0, 0
	p.mark, p.markedAt, p.timed = p.acked+inFlight, now, 0
}

// sampleComplete reports whether the sample is large and long enough to measure the rate. delayed says that its bytes have queued.
func (p *Path) sampleComplete(delayed bool) bool {
	r := &p.rate
	shortest := p.rtt.value
	if delayed {
		shortest *= sampleFlights
	}
	if r.bytes < sampleBytes || r.busy < shortest {
		return false
	}
	if r.busy >= sampleTime {
		return true
	}
	oneWay := oneWayFactor*p.inbound < p.outbound
	telling := r.bytes >= trainRounds*ProbeSize || delayed && !r.limit // as large as a train, or the first sign of a limit
	largeEnough := r.bytes >= burstBytes || telling && oneWay
	return largeEnough && r.busy >= rttNoise && r.busy.Seconds() >= sampleFlights*r.stay()
}

// applySample updates the rate, and whether it is a limit, from a complete sample in bytes per second.
func (p *Path) applySample(sample float64, delayed bool) {
	r, busy := &p.rate, p.rate.busy.Seconds()
	// A light load builds no queue, and one slow sample may be the CPU's fault. Several far slower ones are the path's.
	heavy := r.area/busy >= max(lightLoad, r.value*rttNoise.Seconds())
	collapsed := p.evidence.ceiling()*collapseFactor < r.value
	queued := delayed && (heavy || collapsed)
	measuredAgain := queued && !r.probed
	unsteady := p.lossy() && (queued || sample > r.value) // each stall refills a shaper, so a burst proves nothing
	r.previous = r.value
	r.skipped = false
	switch {
	case r.limit && (measuredAgain || unsteady):
		weight := busy / (busy + rateMemory.Seconds() + stallsAveraged*p.stall())
		r.value, r.probed = p.goodput(0)*(1-weight)+sample*weight, false
	case queued, sample*tolerance > r.value:
		// A light load upholds no limit, or a path that gets little would never get more.
		upheld := r.limit && (heavy || delayed) && sample < rateError*r.value
		r.value, r.limit, r.probed = sample, queued || upheld, false
	}
	// Nor does a long path that adds no delay to a load.
	addsDelay := transitError*p.transit.least*r.value > 1
	r.limit = r.limit && (delayed || p.lossy() || addsDelay)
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
	p.rate.latest = float64(n) / max(took-held, rtt).Seconds()
	p.rate.burst = float64(n) / max(took-p.rate.ackWait, rtt).Seconds()
	if p.acked-p.mark >= timedBytes {
		held = took
	}
	jitter := rtt / jitterPart
	p.sampleTransit(n, max(took-rtt, jitter), held+jitter)
	if p.ahead > max(p.timed, sampleBytes) {
		p.transit.most = max(p.transit.most, rtt.Seconds()/float64(n)) // bytes that were on their way do not show that the path takes more
	}
}
