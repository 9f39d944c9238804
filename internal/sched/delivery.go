package sched

import "math"

// This file predicts when a path delivers. Times are in seconds, and rates in bytes per second. The effects of loss are those of Linux's
// CUBIC, which on a link of 50 Mbit/s delivers 47, 38, 27, 20 and 5 Mbit/s at 1, 2, 4, 6 and 10 % of random loss in each direction.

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

// priceBytes sets the carriers' cost per byte. A path whose capacity is unknown is taken to be as fast as the fastest, as far as its
// probes allow that, so it gets measured.
func (s *Scheduler) priceBytes() {
	fastest := probeLimit
	for _, p := range s.carriers {
		if fastest = max(fastest, p.rate.value); p.transit.most > 0 && !p.rate.limit {
			fastest = max(fastest, 1/p.transit.most)
		}
	}
	s.margin = spillBytes / probeLimit
	for _, p := range s.carriers {
		p.perByte = 1 / p.goodput(min(fastest, 1/p.transit.least))
		s.margin = min(s.margin, spillBytes*p.perByte)
	}
}

// priceDelays sets what each carrier costs before its first byte. The load accepts the lead's stalls in any case, so only what another
// path adds to them counts. Loss ratios are noisy, and stalls up to twice as long therefore count as equal.
func (s *Scheduler) priceDelays() {
	nearest := math.Inf(1)
	for _, p := range s.carriers {
		if p.rtt.count > 0 {
			nearest = min(nearest, p.latency()+p.rtt.noise)
		}
	}
	for _, p := range s.carriers {
		p.risk = max(p.stall()-2*s.lead.stall(), 0)
		p.delay = max(p.latency()-nearest-p.rtt.noise, 0) + p.risk
	}
}
