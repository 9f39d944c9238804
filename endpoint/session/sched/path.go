package sched

import "time"

// Use is a path's role. Data goes to the lowest role that works.
type Use uint8

// The roles.
const (
	Active Use = iota
	Standby
	Draining
	Unused
)

// Stall grades the doubt that a path works, after it or another has been late. See Scheduler.dropStalled.
type Stall uint8

// The grades.
const (
	Answering  Stall = iota // both directions work
	Unanswered              // bytes arrive, but no answer has yet
	Unheard                 // nothing arrives
)

// Path is what the scheduler knows of one rail in the sending direction. It outlives connections.
type Path struct {
	ID int
	// Use, Up and Stall are inputs of the next Review. Up means connected and not suspect.
	Use   Use
	Up    bool
	Stall Stall
	// AnswerDue is another input. Until then, a path that is not Answering may only be busy or distant.
	AnswerDue time.Duration
	// Speeds is another: those of the local NIC and the peer's, in bytes per second, or 0 if unknown.
	Speeds [2]uint64
	// So is PeerWidth, the peer's result of Width.
	PeerWidth Width

	s         *Scheduler
	backlog   func() uint64
	rate      rateEstimate
	sustained sustainedRate
	transit   transitEstimate
	late      lateness
	evidence  evidence
	rtt       rttEstimate
	loss      lossEstimate
	trial     probation
	probe     prober
	acked     uint64 // bytes of application data, in total
	// inbound and outbound are the recent rates of application data, in bytes per second.
	inbound, outbound float64
	// Since markedAt, the path has been delivering the data that ends when acked reaches mark. If that ends with a write at markedAt
	// that is worth timing, timed is the size of the write, and ahead that of the rest.
	mark, timed, ahead uint64
	markedAt           time.Duration
	// delivered counts acked and the padding of answered probes. A drain relies on the path once it has reached provenAt.
	delivered, provenAt uint64

	// Results of the last Review.
	degraded  judgment
	shortfall Shortfall
	standard  *Path // the path of shortfall
	overtaken bool
	draining  bool
	rival     bool // it is up, and its role lets it carry data now
	eligible  bool
	carries   bool
	choice    int // its place in the order of preference
	width     Width
	wonDraw   bool // it has become the home because of that
	weight    float64
	perByte   float64 // seconds
	delay     float64 // seconds that its latency, risk and lateness cost, relative to the nearest carrier
	risk      float64 // seconds by which its stalls exceed those of the lead
	lateBy    float64 // seconds by which its Acks are later than those of the other carriers
	// allowance is how many more bytes a path that is ramping up may take.
	allowance float64
	// sentBy is the time, in seconds, at which the data in flight will have left, at perByte.
	sentBy float64
}

// Carries reports whether the path takes application data.
func (p *Path) Carries() bool { return p.carries }

// Eligible reports whether the path carries data, or would if the present carriers stalled.
func (p *Path) Eligible() bool { return p.eligible }

// Leads reports whether the path is the one that would serve the present load best on its own.
func (p *Path) Leads() bool { return p.s.lead == p }

// Overtaken reports whether data has been stuck on the path for so long that it is better sent again on another.
func (p *Path) Overtaken() bool { return p.overtaken }

// Weight returns the part of a full share that the path gets, from 0 to 1.
func (p *Path) Weight() float64 { return p.weight }

// Rate returns the estimated rate in bytes per second, or 0 if there is no estimate.
func (p *Path) Rate() float64 { return p.rate.value }

// UsualRate is like Rate, but falls only after two measurements, since one may have timed a stall.
func (p *Path) UsualRate() float64 { return max(p.rate.value, p.rate.previous) }

// BurstRate returns the rate of the latest timed write, or 0 if the path's capacity is known. Beside a steady trickle, Rate averages
// over the pauses between bursts.
func (p *Path) BurstRate() float64 {
	if p.rate.limit {
		return 0
	}
	return p.rate.burst
}

// Saturated reports whether Rate is the path's capacity, as opposed to a lower bound.
func (p *Path) Saturated() bool { return p.rate.limit }

// RoundTrip returns the recent round-trip time without queues.
func (p *Path) RoundTrip() time.Duration { return p.rtt.value }

// UsualRoundTrip is like RoundTrip, but includes the queue that most recent pings have met.
func (p *Path) UsualRoundTrip() time.Duration { return p.rtt.typical }

// Reset forgets all measurements and failures.
func (p *Path) Reset() {
	p.rate, p.rtt, p.loss, p.probe = rateEstimate{}, rttEstimate{}, lossEstimate{}, prober{}
	p.transit, p.evidence, p.degraded, p.outbound = transitEstimate{}, evidence{}, judgment{}, 0
	p.sustained, p.late = sustainedRate{}, lateness{}
	p.Speeds, p.PeerWidth = [2]uint64{}, Ungraded
	p.delivered, p.provenAt = 0, p.provenAt-min(p.provenAt, p.delivered)
	p.trial = probation{open: p.trial.open} // this ends a probation, which still has to be announced
}

// Sent records n bytes of application data that join inFlight others.
func (p *Path) Sent(now time.Duration, n, inFlight uint64) {
	p.s.demand.sends += 1 / memory.Seconds()
	if inFlight == 0 {
		p.rate.since, p.mark, p.markedAt, p.timed = now, p.acked+n, now, 0
		p.sentBy = 0
	}
	p.sentBy = max(p.sentBy, now.Seconds()) + float64(n)*p.perByte
	if n >= timedBytes && (p.timed == 0 || now == p.markedAt) && p.rtt.count > 0 {
		p.mark, p.markedAt, p.timed, p.ahead = p.acked+inFlight+n, now, p.timed+n, inFlight-min(inFlight, p.timed)
	}
	if !p.s.ramping {
		return
	}
	if p.weight < 1 {
		p.allowance -= float64(n)
		return
	}
	for _, q := range p.s.carriers {
		if q.weight < 1 {
			q.allowance += q.weight * float64(n) / float64(len(p.s.carriers)-1)
		}
	}
}

// Acked records an acknowledgement of n of inFlight bytes, which the peer may have delayed by up to ackDelay.
func (p *Path) Acked(now time.Duration, n, inFlight uint64, ackDelay time.Duration) {
	p.acked, p.delivered = p.acked+n, p.delivered+n
	p.s.traffic, p.s.sent = p.s.traffic+n, p.s.sent+n
	p.outbound += float64(n) / memory.Seconds()
	p.sampleLateness(n, inFlight, now-p.rate.since, ackDelay)
	if p.rate.paused {
		p.skipPause(now, inFlight-n)
		return
	}
	took, unqueued := max(now-p.markedAt, 1), scale(p.rtt.value+ackDelay, queueFactor)+rttNoise
	p.rate.late = took > unqueued || p.rate.late && p.acked < p.mark
	if p.acked >= p.mark {
		if p.timed > 0 {
			p.sampleWrite(took, lateAckFactor*ackDelay)
		}
		p.mark, p.markedAt, p.timed = p.acked+inFlight-n, now, 0
	}
	p.sampleRate(now, n, inFlight, unqueued)
}

// Received records n bytes of the peer's application data.
func (p *Path) Received(n uint64) {
	p.s.traffic, p.probe.crossed = p.s.traffic+n, p.probe.crossed+n
	p.inbound += float64(n) / memory.Seconds()
}
