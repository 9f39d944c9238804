package sched

import (
	"math"
	"time"
)

// This file predicts when a path delivers. Times are in seconds, and rates in bytes per second. The effects of loss are those of Linux's
// TCP, measured with 1 to 10 % of random loss (docs/decisions/0025-rails-are-compared-by-delivery-time.md).

const (
	packetSize = 1448
	// timeout is TCP's shortest retransmission timeout.
	timeout = 0.2
	// stallingLoss is the loss ratio at which one transfer in a hundred meets that timeout.
	stallingLoss = 0.02
)

// lossyRate returns what TCP delivers on this path if it could deliver rate without loss. Loss keeps its window small, and a lost
// retransmission costs a timeout.
func (p *Path) lossyRate(rate float64) float64 {
	loss := p.loss.ratio()
	if loss == 0 {
		return rate
	}
	window := math.Sqrt(2 / loss)
	return packetSize / (max(packetSize/rate, p.rtt.value.Seconds()/window) + 0.7*loss*loss*timeout)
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
func (p *Path) latency() float64 { return p.rtt.typical.Seconds() + p.stall()/100 }

// stall returns how much longer than usual the slowest transfer in a hundred takes.
func (p *Path) stall() float64 {
	x := p.loss.ratio() / stallingLoss
	return timeout * min(x*x, (x+1)/2)
}

// lossy reports whether stalls are long enough to matter on any path.
func (p *Path) lossy() bool { return p.stall() > timeout/10 }

// Latencies within rttNoise are equal.
const rttNoise = 200 * time.Microsecond

// priceBytes sets the carriers' cost per byte. A path whose capacity is unknown is taken to be as fast as the fastest, so it gets measured.
func (s *Scheduler) priceBytes() {
	fastest := probeLimit
	for _, p := range s.carriers {
		fastest = max(fastest, p.rate.value)
	}
	for _, p := range s.carriers {
		p.perByte = 1 / p.goodput(fastest)
	}
}

// priceDelays sets what each carrier costs before its first byte. The load accepts the lead's stalls in any case, so only what another
// path adds to them counts. Loss ratios are noisy, and stalls up to twice as long therefore count as equal.
func (s *Scheduler) priceDelays() {
	nearest := math.Inf(1)
	for _, p := range s.carriers {
		if p.rtt.count > 0 {
			nearest = min(nearest, p.latency())
		}
	}
	for _, p := range s.carriers {
		p.risk = max(p.stall()-2*s.lead.stall(), 0)
		p.delay = max(p.latency()-nearest-rttNoise.Seconds(), 0) + p.risk
	}
}
