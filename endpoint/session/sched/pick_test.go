package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestMessagesStayOnOnePathWhileItsQueueIsShort(t *testing.T) {
	w := newNetwork(2)
	w.run(time.Second, 256<<10)
	on, other := w.links[0], w.links[1]
	next := func() *Path { return w.Stripe(Flow{On: on.Path, Next: 1 << 10}, func(*Path) bool { return true }) }
	on.queue, other.queue = 5<<10, 0
	assert.Same(t, on.Path, next())
	on.queue = 50 << 10
	assert.Same(t, other.Path, next())
}

func TestSmallOperationsUseBothOfTwoFastPaths(t *testing.T) {
	w := newNetwork(2)
	w.links[0].speed, w.links[1].speed = 1e9, 1e9
	w.run(50*ms, 512<<10)
	w.run(50*ms, 512<<10)
	assert.InEpsilon(t, w.links[0].data, w.links[1].data, 0.2)
}

func TestTinyOperationsShareOneComparison(t *testing.T) {
	w, looks := newNetwork(2), 0
	w.links[0].backlog = func() uint64 {
		looks++
		return 0
	}
	for range 1000 {
		w.Pick(64)
	}
	assert.Less(t, looks, 100)
}

func TestOneSlowFirstPingDoesNotMoveLightTraffic(t *testing.T) {
	w := newNetwork(2)
	w.links[0].Pinged(3*ms, 0)
	w.links[1].Pinged(ms/10, 0)
	w.Review(w.now, 0)
	assert.Same(t, w.links[0].Path, w.Home())
}

func TestOneSlowSampleDoesNotReplaceTheRate(t *testing.T) {
	w := newNetwork(1)
	l := w.links[0]
	w.run(time.Second, 256<<10)
	l.Sent(w.now, 32<<10, 0)
	l.Acked(w.now+20*ms, 32<<10, 32<<10, 0)
	assert.Greater(t, l.Rate(), fast/2)
}

// A small socket buffer takes little at a time, so no Ack is late however long the queue before it is.
func TestAQueueBeforeTheSocketShowsTheCapacity(t *testing.T) {
	const inSocket = 20_000
	for queued, saturated := range map[uint64]bool{0: false, 400 << 10: true} {
		w := newNetwork(2)
		l := w.links[0]
		l.queue = inSocket + queued
		for range 20 {
			l.Sent(w.now, inSocket, 0)
			w.now += 2 * ms
			l.Acked(w.now, inSocket, inSocket, 2*ms)
		}
		assert.Equal(t, saturated, l.Saturated())
		assert.InEpsilon(t, fast, l.Rate(), 0.01)
	}
}

func TestABatchOccupiesASlowPathOnlyBriefly(t *testing.T) {
	w, slow := newPinged(2, ms/10)
	w.saturate(slow, fast/10)
	w.saturate(w.links[1], fast)
	assert.InDelta(t, 0.004, slow.Batch()/slow.Rate(), 0.001, "seconds")
}

func TestAGuessedCapacityIsBelievedForALimitedBacklog(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip, took time.Duration
		size            uint64
	}{
		"near": {roundTrip: ms / 10, took: ms / 10, size: 2500},
		"far":  {roundTrip: 20 * ms, took: 20 * ms, size: 64 << 10},
	} {
		w, guessed := newPinged(2, c.roundTrip)
		w.saturate(w.links[1], 10*fast)
		w.transfer(guessed, 100, c.size, c.took)
		guessed.queue = 128 << 10
		assert.InEpsilon(t, 10*fast, float64(guessed.queue)/guessed.Finish(0), 0.1, name)
		guessed.queue = 256 << 10
		assert.InEpsilon(t, guessed.Rate(), float64(guessed.queue)/guessed.Finish(0), 0.1, name)
	}
}
