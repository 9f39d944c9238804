package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// train runs a train on the link, and returns its number of full-size probes. took returns the round trip of a probe with that padding.
func (w *network) train(l *link, took func(padding int) time.Duration) (probes int) {
	for l.probe = (prober{running: true, at: w.now}); l.ProbeDue(); {
		padding := l.SendProbe(w.now)
		w.now += took(padding)
		l.ProbeAnswered(w.now, 0)
		probes += min(padding, 1)
	}
	return probes
}

// trickle sends one operation every 200 ms, and returns the bytes of those and of the probes on the link.
func (w *network) trickle(d time.Duration, l *link) (data, probes uint64) {
	for end := w.now + d; w.now < end; {
		w.run(ms/10, 4<<10)
		data, probes = data+4<<10, probes+l.probes
		w.run(200*ms-ms/10, 0)
		probes += l.probes
	}
	return data, probes
}

// newSlowPair returns two paths, of which the returned one is so slow that it is set aside.
func newSlowPair(t *testing.T) (*network, *link) {
	t.Helper()
	w := newNetwork(2)
	slow := w.links[1]
	slow.speed = fast / 40
	w.run(4*time.Second, 256<<10)
	require.True(t, slow.Quality().Degraded)
	return w, slow
}

func TestProbesOfAHealthyIdlePathBecomeRare(t *testing.T) {
	w := newNetwork(2)
	w.run(8*time.Second, 4<<10)
	w.run(10*time.Second, 4<<10)
	assert.Positive(t, w.links[1].probes)
	assert.Less(t, w.links[1].probes, uint64(64<<10))
}

func TestProbesAreASmallPartOfLightTraffic(t *testing.T) {
	w := newNetwork(2)
	data, probes := w.trickle(20*time.Second, w.links[1])
	assert.Positive(t, probes)
	assert.Less(t, probes, data/8)
}

func TestARepairShowsUnderLightTraffic(t *testing.T) {
	w, slow := newSlowPair(t)
	w.trickle(5*time.Second, slow)
	require.True(t, slow.Quality().Degraded)
	slow.speed = fast
	w.trickle(6*time.Second, slow)
	assert.False(t, slow.Quality().Degraded)
}

func TestARepairShowsWithinAMinuteWithoutTraffic(t *testing.T) {
	w, slow := newSlowPair(t)
	w.run(10*time.Second, 0)
	slow.speed = fast
	w.run(time.Minute, 0)
	assert.False(t, slow.Quality().Degraded)
}

func TestThePeersQueueDoesNotMakeAProbedPathSlow(t *testing.T) {
	w := newNetwork(1)
	l := w.links[0]
	l.Pinged(ms/10, 0)
	w.train(l, func(int) time.Duration {
		l.Received(200 << 10)
		return 20 * ms
	})
	assert.False(t, l.Saturated())
}

func TestTheCPUTimeOfAProbeIsNoLimit(t *testing.T) {
	w := newNetwork(1)
	l := w.links[0]
	l.Pinged(ms/10, 0)
	w.train(l, func(int) time.Duration { return ms / 4 })
	assert.False(t, l.Saturated())
}

func TestATrainOutlastsAShapersBurst(t *testing.T) {
	w := newNetwork(1)
	l, bucket := w.links[0], 128<<10
	l.Pinged(ms/10, 0)
	w.train(l, func(padding int) time.Duration {
		bucket -= padding
		if bucket >= 0 {
			return ms / 10
		}
		return time.Duration(padding) * time.Microsecond
	})
	assert.InEpsilon(t, 1e6, l.Rate(), 0.1)
}

func TestATrainDoesNotOccupyASlowPathToCountLosses(t *testing.T) {
	w := newNetwork(1)
	l := w.links[0]
	l.Pinged(ms/10, 0)
	w.lose(l, 1)
	assert.Less(t, w.train(l, func(padding int) time.Duration { return time.Duration(padding) * 10 * time.Microsecond }), 5)
}

func TestATrainWaitsUntilThePathIsNearlyIdle(t *testing.T) {
	for queue, due := range map[uint64]bool{100: true, 8000: false} {
		w, l := newPinged(2, ms/10)
		l.queue, w.links[1].Use = queue, Draining
		w.Review(w.now, 0)
		assert.Equal(t, due, l.ProbeDue(), "behind %d bytes", queue)
	}
}

func TestOnlyANearPathGetsItsFirstTrainWhileItIsBusy(t *testing.T) {
	for roundTrip, due := range map[time.Duration]bool{ms / 2: true, 5 * ms: false} {
		w, l := newPinged(2, roundTrip)
		w.saturate(w.links[1], fast)
		l.queue = 8000
		w.Review(w.now, 0)
		assert.Equal(t, due, l.ProbeDue(), "a round trip of %v", roundTrip)
	}
}

func TestAVerySlowPathIsMeasuredAgainWithinSeconds(t *testing.T) {
	w, slow := newPinged(2, ms/10)
	w.train(slow, func(padding int) time.Duration { return time.Duration(padding) * 50 * time.Microsecond })
	require.InEpsilon(t, 20e3, slow.Rate(), 0.1)
	w.saturate(w.links[1], fast)
	w.Review(w.now, 0)
	assert.False(t, slow.ProbeDue())
	w.Review(w.now+time.Second, 0)
	assert.True(t, slow.ProbeDue())
}
