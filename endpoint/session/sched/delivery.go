package sched

import "math"

// This file predicts when a path delivers. Times are in seconds, and rates in bytes per second. The effects of loss are those of Linux's
// CUBIC, which on a link of 50 Mbit/s delivers 47, 38, 27, 20 and 5 Mbit/s at 1, 2, 4, 6 and 10 % of random loss in each direction.

const (
	// packetSize is what TCP carries in an Ethernet frame, and so what one loss affects.
	packetSize = 1448
	// timeout is TCP's shortest retransmission timeout.
	timeout = 0.2
	// stallingLoss is the loss ratio at which one transfer in a hundred meets that timeout.
	stallingLoss = 0.02
	// stallOneIn is that hundred: stalls are those of the 99th percentile, so they add a hundredth of their length to the mean.
	stallOneIn = 100
	// Beyond stallingLoss, timeouts repeat: each lossPerTimeout times that ratio adds one to a stall.
	lossPerTimeout = 2
	// Each loss shrinks TCP's window, which therefore averages the square root of windowFit/loss packets.
	windowFit = 2
	// A packet and its retransmission are both lost with the square of the loss ratio. timeoutFit fits their cost to the rates above.
	timeoutFit = 0.7
	// A path is lossy from lossyStall on, which is 0.6 % of loss. Shorter stalls do not distort its samples and probes.
	lossyStall = timeout / 10
	// Loss ratios are noisy, so stalls up to stallError times as long as the lead's count as equal.
	stallError = 2
)

// lossyRate returns what TCP delivers on this path if it could deliver rate without loss. Loss keeps its window small, and a lost
// retransmission costs a timeout.
func (p *Path) lossyRate(rate float64) float64 {
	loss := p.loss.ratio()
	if loss == 0 {
		return rate
	}
	window := math.Sqrt(windowFit / loss)
	return packetSize / (max(packetSize/rate, p.rtt.value.Seconds()/window) + timeoutFit*loss*loss*timeout)
}

// goodput returns the rate at which the path delivers a long transfer. If its capacity is unknown, it is taken to be assumed.
func (p *Path) goodput(assumed float64) float64 {
	switch r := &p.rate; {
	case r.limit && r.probed:
		return p.lossyRate(r.value)
	case r.limit:
		return max(r.value, 1)
	case r.probed:
		return p.lossyRate(max(r.value, assumed))
	default:
		return max(r.value, p.lossyRate(assumed))
	}
}

// latency returns the mean time for a small request.
func (p *Path) latency() float64 { return p.rtt.typical.Seconds() + p.stall()/stallOneIn }

// stall returns how much longer than usual the slowest transfer in a hundred takes.
func (p *Path) stall() float64 {
	x := p.loss.ratio() / stallingLoss
	return timeout * min(x*x, (x+(lossPerTimeout-1))/lossPerTimeout)
}

// lossy reports whether stalls are long enough to matter on any path.
func (p *Path) lossy() bool { return p.stall() > lossyStall }

// priceBytes sets the carriers' cost per byte. A path whose capacity is unknown is taken to be as fast as the fastest, as far as its
// probes allow that, so it gets measured.
func (s *Scheduler) priceBytes() {
	fastest := probeLimit
	for _, p := range s.carriers {
		fastest = max(fastest, p.rate.value)
		if p.transit.most > 0 && !p.rate.limit {
			fastest = max(fastest, 1/p.transit.most)
		}
	}
	for _, p := range s.carriers {
		assumed := fastest
		if s.spreads && p.speedsKnown() { // the measured paths are shared with other sessions, and say little about this one
			assumed = float64(p.speed())
		}
		p.perByte = 1 / p.goodput(min(assumed, 1/p.transit.least))
	}
	s.fast = newFastCarriers(s.carriers)
	s.margin = min(spillBytes/probeLimit, spillBytes*s.fast.leastPrice)
}

// priceDelays sets what each carrier costs before its first byte. The load accepts the lead's stalls in any case, so only what another
// path adds to them counts. Likewise, only lateness well beyond that of the others counts: shapers and busy hosts delay all paths.
func (s *Scheduler) priceDelays() {
	nearest, late := math.Inf(1), 0.0
	for _, p := range s.carriers {
		late += p.late.perFlight(p.late.seconds)
		if p.rtt.count > 0 {
			nearest = min(nearest, p.latency()+p.rtt.noise)
		}
	}
	for _, p := range s.carriers {
		p.risk = max(p.stall()-stallError*s.lead.stall(), 0)
		others := (late - p.late.perFlight(p.late.seconds)) / float64(max(len(s.carriers)-1, 1))
		p.lateBy = max(p.late.perFlight(p.late.alone)-stallError*others, 0)
		p.delay = max(p.latency()-nearest-p.rtt.noise, 0) + p.risk + p.lateBy
	}
}
