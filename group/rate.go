package group

import "time"

// originRate estimates what the origin can send. A plan judges each link against it.
type originRate struct {
	rate     float64   // in bytes per second
	sampled  time.Time // the start of the current sample
	sent     int       // the bytes in the current sample
	samples  int
	explored int // the number of samples at the last change of the first node
}

// restart begins a new sample.
func (o *originRate) restart(now time.Time) {
	o.sampled = now
	o.sent = 0
}

// finish ends the current sample, and returns it. The estimate rises fast, and falls slowly.
func (o *originRate) finish(now time.Time) (sample float64) {
	sample = float64(o.sent) / max(now.Sub(o.sampled), time.Microsecond).Seconds()
	switch {
	case o.rate == 0:
		o.rate = sample
	case sample > o.rate:
		o.rate += (sample - o.rate) / 2
	default:
		o.rate += (sample - o.rate) / 32
	}
	o.samples++
	o.restart(now)
	return sample
}

// measure counts the bytes that r has gained from the origin. A short sample counts only if it covers much data of each reader, since
// progress shows in bursts.
func (p *plan) measure(gained, readers int, r *relay, now time.Time) {
	o := &p.origin
	o.sent += gained
	enough := r.have == p.size && r == p.order[0] && o.sent/readers >= min(p.size/2, 2*usualWindow)
	if now.Sub(o.sampled) < p.patience && !enough {
		return
	}
	sample := o.finish(now)
	if o.samples == 1 { // most of its first window may have arrived out of order
		sample = min(4*sample, usualWindow/p.patience.Seconds())
	}
	if float64(p.size-r.have) > 8*p.patience.Seconds()*max(o.rate, sample) {
		p.tryAnotherFirst()
	}
}

// tryAnotherFirst swaps the first node with the middle one, ever more rarely. Only that shows whether the rate is the first node's limit.
func (p *plan) tryAnotherFirst() {
	if len(p.order) < 2 || p.origin.samples <= 16*p.origin.explored {
		return
	}
	first := p.order[0]
	middle := p.order[len(p.order)/2]
	if first.standing != middle.standing {
		return
	}
	first.moved, middle.moved = middle.moved, first.moved
	p.origin.explored = p.origin.samples
	p.sort()
}
