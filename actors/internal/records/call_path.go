package records

import (
	"time"

	"railyard/internal/base/peerclock"
	"railyard/rail"
)

// pathFresh is how long a path is used. Reading one takes the endpoint's lock, which a call must not do each time.
const pathFresh = 100 * time.Millisecond

// path summarizes the working rails to a peer at one time.
type path struct {
	at        peerclock.Time
	roundTrip time.Duration // the shortest
	rate      float64       // the sum, in bytes per second
	steady    time.Duration // how long a rail has worked without a break; 0 if none works
}

func pathOf(rails []rail.Status, now peerclock.Time) *path {
	p := &path{at: now}
	for i := range rails {
		r := &rails[i]
		if r.State != rail.Up && r.State != rail.Probation {
			continue
		}
		if p.roundTrip == 0 || 0 < r.RoundTrip && r.RoundTrip < p.roundTrip {
			p.roundTrip = r.RoundTrip
		}
		p.rate, p.steady = p.rate+r.Rate, max(p.steady, r.Since)
	}
	return p
}

func (p *peer) pathAt(now peerclock.Time) *path {
	if p.endpoint == nil {
		return new(path)
	}
	known := p.path.Load()
	if known == nil || time.Duration(now-known.at) >= pathFresh {
		known = pathOf(p.endpoint.Rails(), now)
		p.path.Store(known)
	}
	return known
}

// steadyAt returns how long a rail has worked without a break, a moment after the path was read.
func (p *path) steadyAt(now peerclock.Time) time.Duration {
	if p.steady == 0 {
		return 0
	}
	return p.steady + max(time.Duration(now-p.at), 0)
}

// target estimates how long the target has had a request of that size, which was sent that long ago. The network gets the time before
// the rails worked, one round trip, and the time to transfer the request.
func (p *path) target(now peerclock.Time, sent time.Duration, size int64) time.Duration {
	network := p.roundTrip
	if p.rate > 0 {
		network += time.Duration(min(float64(size)/p.rate, sent.Seconds()) * float64(time.Second))
	}
	return max(min(sent, p.steadyAt(now))-network, 0)
}
