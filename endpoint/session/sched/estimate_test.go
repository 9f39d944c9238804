package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// newPinged returns n idle paths that have each answered one ping, and the first of them.
func newPinged(n int, roundTrip time.Duration) (*network, *link) {
	w := newNetwork(n)
	for _, l := range w.links {
		l.Pinged(roundTrip, 0)
	}
	return w, w.links[0]
}

// transfer makes count writes, one at a time, each of which is acknowledged after took.
func (w *network) transfer(l *link, count int, size uint64, took time.Duration) {
	for range count {
		l.Sent(w.now, size, 0)
		w.now += took
		l.Acked(w.now, size, size, 0)
	}
}

// saturate shows the link's capacity to be rate.
func (w *network) saturate(l *link, rate float64) { w.transfer(l, 1, uint64(rate/10), 100*ms) }

func TestOnlyASustainedTransferMeasuresARate(t *testing.T) {
	for name, c := range map[string]struct {
		count    int
		size     uint64
		took     time.Duration
		inbound  uint64
		measured bool
	}{
		"a burst":                            {count: 1, size: 64 << 10, took: ms / 8},
		"little data for long":               {count: 80, size: 1 << 10, took: ms / 8, measured: true},
		"as much as a train":                 {count: 4, size: 64 << 10, took: ms / 8, measured: true},
		"that beside the peer's bulk":        {count: 4, size: 64 << 10, took: ms / 8, inbound: 64 << 10},
		"more than a burst beside that bulk": {count: 16, size: 64 << 10, took: ms / 8, inbound: 1 << 20, measured: true},
		"all of that in a single Ack":        {count: 1, size: 1 << 20, took: 2 * ms},
	} {
		w, l := newPinged(1, ms/10)
		l.Received(c.inbound)
		w.transfer(l, c.count, c.size, c.took)
		assert.Equal(t, c.measured, l.Rate() > 0, name)
	}
}

func TestALittleDelayIsNoQueue(t *testing.T) {
	for took, saturated := range map[time.Duration]bool{25 * ms: false, 35 * ms: true} {
		w, l := newPinged(1, 20*ms)
		w.transfer(l, 4, 256<<10, took)
		assert.Equal(t, saturated, l.Saturated(), "%v for a round trip of 20 ms", took)
	}
}

func TestALightLoadShowsOnlyACollapseOfTheRate(t *testing.T) {
	for took, lowered := range map[time.Duration]bool{2 * ms: false, 16 * ms: true} {
		w, l := newPinged(1, ms/10)
		w.saturate(l, fast)
		w.transfer(l, int(3*time.Second/took), 4000, took)
		assert.Equal(t, lowered, l.Rate() < fast/2, "%v per write", took)
	}
}

func TestOnlyAFarHigherSampleRefutesALimit(t *testing.T) {
	for took, saturated := range map[time.Duration]bool{ms: true, 2 * ms / 5: false} {
		w, l := newPinged(1, ms/10)
		w.saturate(l, fast)
		w.transfer(l, 25, 13_000, took)
		assert.Equal(t, saturated, l.Saturated(), "%v per write", took)
	}
}

func TestAWriteShowsTheCapacityUnlessItsDelayHasAnotherCause(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip, ackDelay, excess time.Duration
		want                        float64
	}{
		"no other cause":        {roundTrip: ms / 10, excess: ms, want: 8e6},
		"a late Ack timer":      {roundTrip: ms / 10, ackDelay: ms, excess: 19 * ms / 10, want: probeLimit},
		"jitter of a long path": {roundTrip: 50 * ms, excess: 2 * ms, want: probeLimit},
	} {
		w, l := newPinged(1, c.roundTrip)
		for range 3 {
			l.Sent(w.now, 8000, 0)
			w.now += c.roundTrip + c.excess
			l.Acked(w.now, 8000, 8000, c.ackDelay)
		}
		assert.InEpsilon(t, c.want, 1e6/l.Finish(1e6), 0.1, name)
	}
}

func TestRequestsMoveOnlyToAFarWiderPath(t *testing.T) {
	for excess, moves := range map[time.Duration]bool{2 * ms: false, 10 * ms: true} {
		w, home := newPinged(2, ms/10)
		wide := w.links[1]
		w.transfer(home, 3, 8000, ms/10+excess)
		w.transfer(wide, 3, 8000, ms/10+ms)
		w.Review(w.now, 8000)
		assert.Equal(t, moves, w.Home() == wide.Path, "%v against 1 ms", excess)
	}
}

func TestBunchedAcksDoNotRaiseTheRate(t *testing.T) {
	const rate = 100e6
	w, l := newPinged(1, ms)
	l.AckQueued(30 * ms)
	w.saturate(l, rate)
	for wait := 27 * ms; wait >= 0; wait -= 3 * ms { // the peer has sent one every 4 ms
		l.AckQueued(wait)
		w.transfer(l, 1, 400e3, ms)
	}
	assert.InEpsilon(t, rate, l.Rate(), 0.1)
	w.transfer(l, 10, 400e3, ms)
	assert.InEpsilon(t, 4*rate, l.Rate(), 0.1, "without a queue, the same Acks show a faster path")
}

func TestAnAckThatMayHaveBeenHeldDoesNotRaiseTheBurstRate(t *testing.T) {
	for queued, rate := range map[time.Duration]float64{0: 30e6, ms: 60e6} {
		w, l := newPinged(1, ms/20)
		l.Sent(w.now, 60e3, 0)
		l.AckQueued(queued)
		l.Acked(w.now+2*ms, 60e3, 60e3, ms+queued)
		assert.InEpsilon(t, rate, l.BurstRate(), 0.01)
	}
}
