package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestOnlySeveralSlowPingsRaiseTheRoundTrip(t *testing.T) {
	_, l := newPinged(1, ms)
	for range 3 {
		l.Pinged(5*ms, 0)
		assert.Equal(t, ms, l.RoundTrip())
	}
	l.Pinged(5*ms, 0)
	assert.Equal(t, 5*ms, l.RoundTrip())
}

func TestAClearingForgetsSlowPingsEvenIfTheNextIsSlowToo(t *testing.T) {
	w, l := newPinged(1, ms)
	for range 3 {
		l.Pinged(50*ms, 0)
	}
	w.ForgetLimits()
	l.Pinged(5*ms, 1<<20)
	assert.Equal(t, ms, l.UsualRoundTrip())
}

func TestAPathIsFartherOnlyBeyondTheNoiseOfThePings(t *testing.T) {
	for name, c := range map[string]struct {
		spread, distance time.Duration
		farther          bool
	}{
		"steady pings":              {distance: ms / 50, farther: true},
		"a little noise":            {spread: ms / 50, distance: ms / 10},
		"much noise":                {spread: ms, distance: ms / 10},
		"much noise, and far apart": {spread: ms, distance: ms / 2, farther: true},
	} {
		w := newNetwork(2)
		near, far := w.links[0], w.links[1]
		for _, roundTrip := range []time.Duration{ms, ms + c.spread, ms, ms + c.spread} {
			near.Pinged(roundTrip, 0)
			far.Pinged(roundTrip+c.distance, 0)
		}
		w.Review(w.now, 0)
		assert.Equal(t, c.farther, far.Finish(0) > near.Finish(0), name)
	}
}

func TestRequestsDoNotFleeFromTheDelayThatTheyCause(t *testing.T) {
	for load, stays := range map[uint64]bool{0: false, 8000: true} {
		w, home := newPinged(2, ms/10)
		other := w.links[1]
		w.saturate(home, fast)
		w.saturate(other, fast)
		for range 4 {
			home.Pinged(3*ms/2, load) // the load takes 0.8 ms each way
			other.Pinged(ms/10, 0)
		}
		w.Review(w.now, 0)
		assert.Equal(t, stays, w.Home() == home.Path, "beside %d bytes", load)
	}
}
