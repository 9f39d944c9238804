package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// flap fails the link ten times in quick succession.
func (w *network) flap(l *link) {
	for range 10 {
		w.fail(l)
		w.join(l)
		w.run(100*ms, 0)
	}
}

func TestProbationLastsAtMostFiveSeconds(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	w.flap(l)
	w.run(4*time.Second, 0)
	assert.True(t, l.OnProbation(w.now))
	w.run(time.Second, 0)
	assert.False(t, l.OnProbation(w.now))
}

func TestAMinuteWithoutAFailureEndsALongProbation(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	w.flap(l)
	w.run(time.Minute, 0)
	w.fail(l)
	w.join(l)
	w.run(300*ms, 0)
	assert.False(t, l.OnProbation(w.now))
}

func TestAPathThatDropsOnlyJumboFramesFailsItsProbation(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	l.dropsFrom = 8000
	w.fail(l)
	w.join(l)
	w.run(time.Second, 0)
	assert.False(t, l.Carries())
}

func TestConnectionsThatEndAtOnceAreNoBlackHole(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	l.speed = 1
	for range 4 {
		w.run(10*ms, 0)
		assert.False(t, w.fail(l))
		w.join(l)
	}
}

func TestAReturningPathNeedsThreeProbes(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	w.fail(l)
	w.join(l)
	probes := 0
	for ; !l.Carries(); w.Review(w.now, 0) {
		probes += min(l.SendProbe(w.now), 1)
		w.now += ms
		l.ProbeAnswered(w.now, 0)
	}
	assert.Equal(t, 3, probes)
}

func TestADrainedPathWaitsForItsProbationBesideAnother(t *testing.T) {
	w := newNetwork(2)
	back, other := w.links[0], w.links[1]
	back.Use, other.Use = Draining, Draining
	w.fail(back)
	w.join(back)
	assert.Equal(t, []*Path{other.Path}, w.carriers)
}

func TestARampAsksForReviewsOnItsWay(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	w.fail(l)
	w.join(l)
	w.run(20*ms, 0)
	for range 10 {
		before := l.Weight()
		w.now = max(w.now, w.Deadline())
		w.Review(w.now, 0)
		assert.InDelta(t, before, l.Weight(), 0.25)
	}
	assert.False(t, l.OnProbation(w.now))
}

func TestEndlessFlappingKeepsTheLongestProbation(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	for range 7 {
		w.flap(l)
	}
	w.run(4*time.Second, 0)
	assert.True(t, l.OnProbation(w.now))
}

func TestAPathThatFailsWithDataWaitingResumesAtALowerRate(t *testing.T) {
	for queue, want := range map[uint64]float64{0: fast, 64 << 10: fast / 2} {
		w, l := newPinged(2, ms/10)
		w.saturate(l, fast)
		l.queue = queue
		w.now += 200 * ms
		w.fail(l)
		w.join(l)
		assert.InEpsilon(t, want, l.Rate(), 0.01, "%d bytes waiting", queue)
	}
}
