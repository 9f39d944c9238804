package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	ms   = time.Millisecond
	fast = 10e6 // bytes per second
)

// link is a path together with the truth about it.
type link struct {
	*Path
	speed     float64
	roundTrip time.Duration
	lossEvery uint64 // packets
	dropsFrom uint64 // bytes of a probe; 0: none
	queue     uint64
	answerAt  time.Duration
	data      uint64 // bytes carried during the last run
	probes    uint64 // and bytes of padding
	packets   uint64
}

type network struct {
	Scheduler
	now   time.Duration
	links []*link
}

func newNetwork(n int) *network {
	w := &network{now: time.Second}
	for i := range n {
		l := &link{speed: fast, roundTrip: ms / 10}
		l.Path = w.Add(i, func() uint64 { return l.queue })
		w.links = append(w.links, l)
		w.join(l)
	}
	return w
}

func (w *network) join(l *link) {
	l.Up = true
	l.Joined(w.now)
	w.Review(w.now, 0)
}

func (w *network) fail(l *link) (blackHole bool) {
	blackHole = l.Failed(w.now)
	l.Up, l.queue, l.answerAt = false, 0, 0
	w.Review(w.now, 0)
	return blackHole
}

func TestEndOfProbationIsAnnouncedOnce(t *testing.T) {
	w := newNetwork(2)
	l := w.links[1]
	require.False(t, l.ProbationEnded(w.now), "a first connection has no probation")
	w.fail(l)
	require.True(t, l.OnProbation(w.now), "it begins with the failure")
	w.join(l)
	for l.OnProbation(w.now) {
		require.False(t, l.ProbationEnded(w.now))
		w.run(ms, 0)
	}
	require.True(t, l.ProbationEnded(w.now))
	require.False(t, l.ProbationEnded(w.now))
}

// run keeps up to window bytes queued, in operations of 4 KiB.
func (w *network) run(d time.Duration, window uint64) {
	const step, size = ms / 10, 4 << 10
	for _, l := range w.links {
		l.data, l.probes = 0, 0
	}
	for end := w.now + d; w.now < end; w.now += step {
		queued := uint64(0)
		for _, l := range w.links {
			if l.Up {
				l.advance(w.now, step)
				queued += l.queue
			}
		}
		if w.now%(10*ms) == 0 {
			w.Review(w.now, 0)
		}
		for ; queued+size <= window; queued += size {
			l := w.links[w.Pick(size).ID]
			l.Sent(w.now, size, l.queue)
			l.queue, l.data = l.queue+size, l.data+size
			l.transmit(w.now, size)
		}
	}
}

func (l *link) transmit(now time.Duration, bytes uint64) {
	before, lost := l.packets, uint64(0)
	l.packets += bytes / 1400
	if l.lossEvery > 0 {
		lost = l.packets/l.lossEvery - before/l.lossEvery
	}
	l.Transmitted(now, l.packets-before, lost)
}

func (l *link) advance(now, step time.Duration) {
	behind := func(n uint64) time.Duration { return l.roundTrip + time.Duration(float64(l.queue+n)/l.speed*1e9) }
	if n := min(l.queue, uint64(l.speed*step.Seconds())); n > 0 {
		l.Acked(now, n, l.queue, 0)
		l.queue -= n
	}
	if now%(50*ms) == 0 {
		l.Pinged(behind(0), l.queue)
	}
	if l.answerAt != 0 && now >= l.answerAt {
		l.ProbeAnswered(now, now-l.answerAt)
		l.answerAt = 0
	}
	if l.ProbeDue() {
		n := uint64(l.SendProbe(now))
		l.answerAt, l.probes = now+behind(n), l.probes+n
		l.transmit(now, n)
		if l.dropsFrom > 0 && n >= l.dropsFrom {
			l.answerAt = 0
		}
	}
}

func TestADefectivePathIsAvoidedUntilItHeals(t *testing.T) {
	for name, defect := range map[string]func(*link){
		"slow":  func(l *link) { l.speed /= 40 },
		"lossy": func(l *link) { l.lossEvery = 50 },
	} {
		for i := range 2 {
			w := newNetwork(2)
			bad, good := w.links[i], w.links[1-i]
			w.run(time.Second, 256<<10)
			require.InEpsilon(t, good.data, bad.data, 0.1, name)
			defect(bad)
			w.run(3*time.Second, 256<<10)
			w.run(10*time.Second, 256<<10)
			assert.Zero(t, bad.data, name)
			assert.Zero(t, bad.Weight(), name)
			assert.Less(t, float64(bad.probes), 10*bad.speed/8, name)
			bad.speed, bad.lossEvery = fast, 0
			w.run(8*time.Second, 256<<10)
			w.run(time.Second, 256<<10)
			assert.InEpsilon(t, good.data, bad.data, 0.1, name)
		}
	}
}

func TestEquallyLossyPathsAreAllUsed(t *testing.T) {
	w := newNetwork(2)
	w.links[0].lossEvery, w.links[1].lossEvery = 50, 60
	w.run(3*time.Second, 256<<10)
	assert.InEpsilon(t, w.links[0].data, w.links[1].data, 0.1)
}

func TestALossyPathBeatsAMuchSlowerOne(t *testing.T) {
	w := newNetwork(2)
	w.links[0].lossEvery, w.links[1].speed = 50, fast/40
	w.run(3*time.Second, 256<<10)
	w.run(5*time.Second, 256<<10)
	assert.Greater(t, float64(w.links[0].data), 0.95*5*fast)
}

func TestLightTrafficMovesOnlyForAClearGain(t *testing.T) {
	w := newNetwork(2)
	first, second := w.links[0], w.links[1]
	for i := range 60 { // the difference is within the noise of the pings
		noise := time.Duration(i%2) * ms / 20
		first.roundTrip, second.roundTrip = ms/5+noise, ms/10+noise
		w.run(50*ms, 4<<10)
		assert.Zero(t, second.data)
	}
	first.roundTrip, second.roundTrip = ms/5, ms/10
	w.run(time.Second, 4<<10)
	first.roundTrip = second.roundTrip
	w.run(3*time.Second, 4<<10)
	assert.Zero(t, first.data)
}

func TestAnIdleSessionSendsNoProbes(t *testing.T) {
	w := newNetwork(2)
	w.run(10*time.Second, 0)
	assert.Zero(t, w.links[0].probes+w.links[1].probes)
	assert.Zero(t, w.Deadline())
}

func TestAReturningPathProvesItselfAndRampsUp(t *testing.T) {
	w := newNetwork(2)
	back, other := w.links[0], w.links[1]
	w.run(time.Second, 256<<10)
	w.fail(back)
	w.join(back)
	w.run(3*ms, 256<<10)
	assert.Zero(t, back.data)
	w.run(100*ms, 256<<10)
	assert.InDelta(t, 0.25, float64(back.data)/float64(other.data), 0.15)
	assert.InDelta(t, 0.45, back.Weight(), 0.1)
	w.run(200*ms, 256<<10)
	assert.False(t, back.OnProbation(w.now))
}

func TestAFlappingPathIsUsedOnlyAsTheLast(t *testing.T) {
	w := newNetwork(2)
	flapping := w.links[0]
	for flap := range 8 {
		w.fail(flapping)
		w.join(flapping)
		w.run(2*time.Second, 256<<10)
		assert.Equal(t, flap == 0, flapping.data > 0, "flap %d", flap)
	}
	w.fail(w.links[1])
	assert.InDelta(t, 1, flapping.Weight(), 0)
	w.fail(flapping)
	w.join(flapping)
	assert.Same(t, flapping.Path, w.Home(), "even before its probes")
}

func TestAFarFasterPathSkipsItsProbationUnderADeepLoad(t *testing.T) {
	for load, skips := range map[uint64]bool{1 << 20: true, 16 << 10: false} {
		w := newNetwork(2)
		flapping := w.links[0]
		w.links[1].speed = fast / 8
		w.run(3*time.Second, load)
		for range 4 {
			w.fail(flapping)
			w.join(flapping)
			w.run(time.Second, load)
		}
		assert.Equal(t, skips, flapping.data > 0, "a load of %d bytes", load)
	}
}

func TestTwoLostProofsMeanABlackHole(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	l.speed = 1
	for _, want := range []bool{false, false, true} {
		w.run(500*ms, 0)
		assert.Equal(t, want, w.fail(l))
		w.join(l)
	}
	l.speed = fast
	w.run(2*time.Second, 0)
	assert.True(t, l.Carries())
	assert.False(t, w.fail(l))
}

func TestRolesTakeOverInTurnAndHandBack(t *testing.T) {
	w := newNetwork(4)
	for i, l := range w.links {
		l.Use = Use(i)
	}
	w.Review(w.now, 0)
	for _, l := range w.links[:Unused] {
		assert.Equal(t, []*Path{l.Path}, w.carriers)
		w.fail(l)
	}
	assert.Nil(t, w.Pick(1))
	w.join(w.links[Standby])
	w.run(time.Second, 0)
	w.join(w.links[Active])
	assert.Same(t, w.links[Standby].Path, w.Home())
	w.run(20*ms, 0)
	assert.Equal(t, []*Path{w.links[Active].Path}, w.carriers)
}

// Each of many connections is slow, and more so on a starved host. Together they are not.
func TestAStandbyIsNotProbedBesideManyConnectionsThatAreFastTogether(t *testing.T) {
	w := newNetwork(17)
	standby := w.links[16]
	standby.Use = Standby
	for _, l := range w.links[:16] {
		l.speed = fast / 10
	}
	w.run(3*time.Second, 2<<20)
	assert.Zero(t, standby.probes)
}

func TestAFlowThatMustDrainMovesOnlyForAClearGain(t *testing.T) {
	w := newNetwork(2)
	w.run(time.Second, 256<<10)
	on, other := w.links[0], w.links[1]
	on.queue, other.queue = 200<<10, 0
	assert.Same(t, on.Path, w.Move(Flow{On: on.Path, InFlight: 200 << 10}), "alone on its path")
	assert.Same(t, on.Path, w.Move(Flow{On: on.Path, InFlight: 160 << 10}), "nearly alone")
	assert.Same(t, other.Path, w.Move(Flow{On: on.Path, InFlight: 100 << 10}), "sharing it")
}

func TestAPathThatADrainWaitsForAsksForAReview(t *testing.T) {
	w := newNetwork(2)
	w.run(time.Second, 256<<10)
	drained, other := w.links[0], w.links[1]
	drained.Use, other.queue = Draining, ProbeSize
	w.Review(w.now, 0)
	assert.True(t, other.Quality().Proving)
	assert.Greater(t, w.Deadline(), w.now, "its train has to start once that data is delivered, even if nothing else is sent")
}
