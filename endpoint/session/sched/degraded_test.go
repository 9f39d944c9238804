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
	assert.True(t, lossy.Quality().Degraded)
	w.fail(w.links[0])
	w.run(3*time.Second, 256<<10)
	assert.Positive(t, lossy.data)
	assert.True(t, lossy.Quality().Degraded)
	lossy.lossEvery = 0
	w.run(3*time.Second, 256<<10)
	assert.False(t, lossy.Quality().Degraded)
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

func TestALowLossRatioShowsAfterALongCleanHistory(t *testing.T) {
	var l lossEstimate
	for i := range 3610 {
		l.add(time.Duration(i)*time.Second, 1000, float64(i/3600*3))
	}
	assert.InEpsilon(t, 0.003, l.ratio(), 0.2)
}

func TestALittleLossIsNoFault(t *testing.T) {
	for speed, lossEvery := range map[float64]uint64{100e6: 150, 0.5e6: 40} { // a slower path needs longer for a chunk than for a stall
		w := newNetwork(2)
		w.links[0].speed, w.links[1].speed, w.links[1].lossEvery = speed, speed, lossEvery
		w.run(4*time.Second, 1<<20)
		assert.False(t, w.links[1].Quality().Doubtful, "%v bytes per second", speed)
	}
}

// Probes could not show the repair of such a path.
func TestAPathThatIsTooFastForProbesIsNotSlow(t *testing.T) {
	w := newNetwork(2)
	w.links[0].speed, w.links[1].speed = 500e6, 20e6
	w.run(2*time.Second, 4<<20)
	assert.False(t, w.links[1].Quality().Doubtful)
}

func TestOnlyAPathThatDeliversOvertakesAnother(t *testing.T) {
	for speed, overtakes := range map[float64]bool{fast: true, 0: false} {
		w := newNetwork(2)
		w.run(time.Second, 256<<10)
		w.links[0].speed, w.links[1].speed = speed, 0
		w.run(500*ms, 512<<10)
		assert.False(t, w.links[1].Overtaken(), "a hiccup")
		w.run(time.Second, 512<<10)
		assert.False(t, w.links[0].Overtaken())
		assert.Equal(t, overtakes, w.links[1].Overtaken(), "beside %v bytes per second", speed)
	}
}

func TestTheEndOfLossShowsWithinAFewHundredPackets(t *testing.T) {
	var l lossEstimate
	for i := range 20 {
		l.add(time.Duration(50*i)*ms, 100, 5)
	}
	l.add(time.Second, 200, 0)
	assert.Zero(t, l.ratio())
}

func TestOneBurstOfLossIsIgnored(t *testing.T) {
	var l lossEstimate
	l.add(0, 100, 20)
	assert.Zero(t, l.ratio())
	l.add(50*ms, 100, 20)
	assert.InDelta(t, 0, l.ratio(), 1e-9, "its retransmissions may fall into the next sample")
	l.add(100*ms, 100, 20)
	assert.Positive(t, l.ratio())
}

func TestAFewLossesOnAFastPathDoNotReplaceItsHistory(t *testing.T) {
	var l lossEstimate
	for i := range 103 {
		l.add(time.Duration(10*i)*ms, 10_000, float64(i/100*10))
	}
	assert.Positive(t, l.ratio())
	assert.Less(t, l.ratio(), 1e-4)
}

func TestAPathNearTheLimitKeepsItsJudgment(t *testing.T) {
	for before, degraded := range map[float64]bool{fast: false, fast / 40: true} {
		w := newNetwork(2)
		l := w.links[1]
		for _, rate := range []float64{before, fast / 12} {
			l.speed = rate
			w.run(5*time.Second, 1<<20)
			assert.Equal(t, degraded, l.Quality().Degraded, "%v bytes per second, after %v", rate, before)
		}
	}
}

func TestSlightLossIsNotBlamedForAShortfall(t *testing.T) {
	for lost, want := range map[uint64]string{5: "it delivers", 20: "it loses 2.0 %"} {
		w, slow := newSlowPair(t)
		slow.loss = lossEstimate{}
		for range 3 {
			slow.Transmitted(w.now, 1000, lost)
		}
		w.Review(w.now, 0)
		assert.Contains(t, slow.Quality().Shortfall.String(), want)
	}
}

func TestDataIsNotSentAgainForASmallGain(t *testing.T) {
	for queue, overtaken := range map[uint64]bool{fast / 10: true, fast / 2: false} {
		w, l := newPinged(2, ms/10)
		w.saturate(w.links[1], fast)
		l.Sent(w.now, queue, 0)
		l.queue = queue
		w.Review(w.now+time.Second, 0)
		assert.Equal(t, overtaken, l.Overtaken(), "%d bytes", queue)
	}
}

func TestAPathBehindALongQueueOvertakesNoOther(t *testing.T) {
	w, l := newPinged(2, ms/10)
	w.saturate(w.links[1], fast)
	for range recentPings {
		w.links[1].Pinged(500*ms, 0)
	}
	l.Sent(w.now, fast/10, 0)
	l.queue = fast / 10
	w.Review(w.now+time.Second, 0)
	assert.False(t, l.Overtaken())
}

func TestAPausedHostMakesNoPathOvertakeAnother(t *testing.T) {
	w, first := newPinged(2, ms/10)
	for _, l := range w.links {
		l.Sent(w.now, 64<<10, 0)
		l.queue = 64 << 10
		w.now += 100 * ms
	}
	w.Review(w.now+time.Second, 0)
	assert.False(t, first.Overtaken())
}

func TestItTakesThreeMeasurementsToFindAPathSlow(t *testing.T) {
	w, good := newPinged(2, ms/10)
	l := w.links[1]
	for _, doubtful := range []bool{false, false, true} {
		w.transfer(l, 1, 64<<10, time.Second)
		w.transfer(good, 1, fast, time.Second)
		w.Review(w.now, 0)
		assert.Equal(t, doubtful, l.Quality().Doubtful)
	}
}
