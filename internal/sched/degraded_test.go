package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestOneStallDoesNotMakeAPathSlow(t *testing.T) {
	w := newNetwork(2)
	l := w.links[1]
	w.run(2*time.Second, 256<<10)
	l.Sent(w.now, 64<<10, 0)
	w.now += time.Second
	l.Acked(w.now, 64<<10, 64<<10, 0)
	assert.Less(t, l.Rate(), fast/degradedFactor, "data avoids it at once")
	for range 5 {
		w.Review(w.now, 0)
		assert.False(t, l.Quality().Doubtful)
		w.now += patience
	}
}

func TestABurstDoesNotMakeAnotherPathSlow(t *testing.T) {
	w := newNetwork(2)
	bursty, steady := w.links[0], w.links[1]
	steady.speed = fast / 10
	w.run(3*time.Second, 256<<10)
	for range 10 { // the short transfers of a light load fit a shaper's bucket
		bursty.Sent(w.now, 1<<20, 0)
		bursty.Acked(w.now+ms, 1<<20, 1<<20, 0)
		w.now += time.Second
		w.Review(w.now, 0)
		assert.False(t, steady.Quality().Doubtful)
	}
}

func TestTheFailureOfTheBetterPathIsNoRecovery(t *testing.T) {
	w := newNetwork(2)
	lossy := w.links[1]
	lossy.lossEvery = 20
	w.run(4*time.Second, 256<<10)
	assert.True(t, lossy.DegradedChanged())
	w.fail(w.links[0])
	w.run(3*time.Second, 256<<10)
	assert.Positive(t, lossy.data)
	assert.False(t, lossy.DegradedChanged())
	lossy.lossEvery = 0
	w.run(3*time.Second, 256<<10)
	assert.True(t, lossy.DegradedChanged())
}

func TestTheOnsetOfLossShowsAfterALongCleanHistory(t *testing.T) {
	var l lossEstimate
	for i := range 1000 {
		l.add(time.Duration(i)*ms, 100, 0)
	}
	for i := range 6 {
		l.add(time.Second+time.Duration(50*i)*ms, 50, 5)
	}
	assert.Greater(t, l.ratio(), stallingLoss/2)
}
