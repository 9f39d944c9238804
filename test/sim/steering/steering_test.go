package steering

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/test/internal/steergen"
)

const (
	mbit   = 1e6 / 8
	window = 5 * time.Second
)

var testSeeds = flag.Uint64("seeds", 6, "how many slow networks and how many sites the tests generate")

func lan(mbits, loss float64) steergen.Rail {
	return steergen.Rail{Rate: mbits * mbit, Queue: 128 << 10, Delay: 50 * time.Microsecond, Loss: loss}
}

func skipIfTooSlow(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	if raced.On {
		t.Skip("a world has one goroutine, and the detector makes it twenty times slower")
	}
}

func scenario(t *testing.T, load string, senders int, rails ...steergen.Rail) steergen.Scenario {
	skipIfTooSlow(t)
	return steergen.Scenario{Seed: 1, Load: load, Senders: senders, Rails: rails}
}

func (p phase) meets() bool {
	return p.got.Meets(p.best()) && (p.sum == 0 || p.ofSum() >= usualFloor)
}

func (p phase) String() string {
	if p.sum == 0 {
		return p.got.Compare(p.best())
	}
	return fmt.Sprintf("%s  %.2f of the sum", p.got.Compare(p.best()), p.ofSum())
}

// mbits measures the rate of a world with the load "bulk".
func (w *world) mbits() float64 {
	return w.measure(window, nil).PerSecond * float64(loads["bulk"].size) / mbit
}

// share returns the part of the first sender's bytes that a rail carries during the next two seconds.
func (w *world) share(id int) float64 {
	own, all := w.lane(id).BytesOut, w.senders[0].ends[0].Stats().BytesOut
	w.run(2*time.Second, nil)
	return float64(w.lane(id).BytesOut-own) / float64(w.senders[0].ends[0].Stats().BytesOut-all)
}

// withStandby returns a world under load in which rail 1 is a standby.
func withStandby(s steergen.Scenario) *world {
	w := newWorld(s)
	for _, e := range w.senders[0].ends {
		e.Lane(1).SetUse(w.now, session.Standby)
	}
	w.run(2*time.Second, nil)
	return w
}

func TestGeneratedScenarios(t *testing.T) {
	for seed := range *testSeeds {
		s := steergen.New(seed + 1)
		scenario(t, s.Load, s.Senders)
		for _, p := range judge(s, seedWindow, false) {
			assert.True(t, p.meets(), "%v\n%v", p, s)
		}
	}
}

// This seed's best rail has a short queue that other flows keep full, so a probe's burst overflows it.
func TestProbesDoNotDelayRequestsBehindAFullQueue(t *testing.T) {
	s := steergen.New(72)
	for _, p := range judge(s, seedWindow, false) {
		assert.True(t, p.meets(), "%v\n%v", p, s)
	}
}

// The kernel's figures are those of "railyard perf put-bw" over one veth pair at 50 Mbit/s (Linux 7.3, CUBIC).
func TestTheModelSuffersFromLossLikeTheKernel(t *testing.T) {
	for loss, kernel := range map[float64]float64{0.01: 47, 0.04: 27, 0.1: 4.9} {
		w := newWorld(scenario(t, "bulk", 1, lan(50, loss)))
		ratio := w.mbits() / kernel
		assert.True(t, ratio > 0.8 && ratio < 2.5, "at a loss of %v the model delivers %.2f times as much", loss, ratio)
	}
}

func TestALossyFastRailIsUsedBesideACleanSlowOne(t *testing.T) {
	for _, load := range []string{"bulk", "put4k", "messages"} {
		s := scenario(t, load, 1, lan(30, 0.01), lan(3, 0))
		assert.Greater(t, play(s, window, false)[0].PerSecond, 0.9*play(s.Alone(0), window, false)[0].PerSecond, load)
	}
}

// The probes of a long path never exhaust its shaper, so they make it seem fast.
func TestADistantShapedRailDoesNotStallAFloodOfMessages(t *testing.T) {
	loads["flood"] = load{workers: 64, messages: 16, size: 8 << 10}
	defer delete(loads, "flood")
	far := steergen.Rail{Rate: 2.5 * mbit, Queue: 40 << 10, Burst: 32 << 10, Delay: 20 * time.Millisecond}
	w := newWorld(scenario(t, "flood", 1, lan(100, 0), far))
	w.run(3*time.Second, nil)
	for range 12 {
		before := w.lane(0).BytesOut
		w.run(time.Second, nil)
		assert.Greater(t, float64(w.lane(0).BytesOut-before), 85*mbit, "%v", w)
	}
}

// The bucket refills while the rail is idle, so its first 128 KiB always pass at once.
func TestASlowRailWithADeepBucketDoesNotStallAStream(t *testing.T) {
	slow := lan(1, 0)
	slow.Burst = 128 << 10
	s := scenario(t, "stream", 1, lan(40, 0), slow)
	got, alone := play(s, 2*window, false)[0], play(s.Alone(0), window, false)[0]
	assert.Greater(t, got.PerSecond, 0.98*alone.PerSecond)
	assert.Less(t, got.P99, alone.P99*5/4)
}

func TestCongestionDrivesNoSenderOffTheFastPlane(t *testing.T) {
	fast, slow := lan(30, 0), lan(3, 0)
	fast.Queue, slow.Queue = 32<<10, 1<<20
	slowest := func(s steergen.Scenario) float64 {
		w := newWorld(s)
		w.run(settle, nil)
		w.measure(window, nil)
		var done []float64
		for _, n := range w.senders {
			done = append(done, n.done)
		}
		return slices.Min(done)
	}
	s := scenario(t, "bulk", 4, fast, slow)
	assert.Greater(t, slowest(s), 0.7*slowest(s.Alone(0)))
}

func TestADegradedRailIsSetAsideUntilItHeals(t *testing.T) {
	for lossy, bad := range map[bool]steergen.Rail{true: lan(40, 0.06), false: lan(1, 0)} {
		w := newWorld(scenario(t, "put4k", 1, lan(40, 0), bad))
		w.run(settle, nil)
		q := w.lane(1).Quality()
		require.True(t, q.Degraded, "%v", bad)
		assert.Equal(t, lossy, q.Shortfall.Lossy)
		assert.Zero(t, w.lane(1).Weight())
		assert.False(t, w.lane(0).Quality().Degraded)
		w.run(settle, nil) // the first dozen losses give only a rough ratio
		assert.InDelta(t, bad.Loss, w.lane(1).Quality().Loss, 0.03)
		w.planes[1].Rail = lan(40, 0)
		w.run(8*time.Second, nil)
		assert.False(t, w.lane(1).Quality().Degraded)
		assert.InDelta(t, 0.5, w.share(1), 0.1)
	}
}

// On a long path the share depends on TCP's window, and so on when the slow rail last lost a packet. Several delays even that out.
func TestARepairedRailIsBackWithinSeconds(t *testing.T) {
	for _, c := range []struct {
		load   string
		delays []time.Duration
	}{
		{"bulk", []time.Duration{5 * ms}}, {"bulk", []time.Duration{20 * ms, 25 * ms, 30 * ms}},
		{"put4k", []time.Duration{2 * ms}}, {"messages", []time.Duration{5 * ms}},
	} {
		sum := 0.0
		for _, delay := range c.delays {
			sound := steergen.Rail{Rate: 30 * mbit, Queue: 128 << 10, Burst: 32 << 10, Delay: delay}
			w := newWorld(scenario(t, c.load, 1, sound, sound))
			w.run(2*time.Second, nil)
			w.planes[1].Rate = 0.6 * mbit
			w.run(6*time.Second, nil)
			w.planes[1].Rail = sound
			w.run(settle, nil)
			sum += w.share(1)
		}
		assert.Greater(t, sum/float64(len(c.delays)), 0.35, "%v", c)
	}
}

// The rail still answers, and its own queue lengthens its failure timeout.
func TestDataDoesNotWaitOnARailWhoseRateHasCollapsed(t *testing.T) {
	for _, seed := range []uint64{184, 341} {
		s := steergen.New(seed)
		scenario(t, s.Load, s.Senders)
		s.Changes = s.Changes[:1]
		p := judge(s, seedWindow, false)[1]
		assert.True(t, p.meets(), "%v\n%v", p, s)
	}
}

// Its retransmission timeouts make the lossy rail fail again and again. One seed's ratio lies anywhere between 0.7 and 1.
func TestRequestsDoNotWaitForTheProbationOfALossyRail(t *testing.T) {
	far := lan(20, 0)
	far.Delay = 15 * time.Millisecond
	s := scenario(t, "requests", 2, lan(40, 0.08), far)
	var both, alone float64
	for s.Seed = 1; s.Seed <= 12; s.Seed++ {
		both += play(s, seedWindow, false)[0].PerSecond
		alone += play(s.Alone(0), seedWindow, false)[0].PerSecond
	}
	assert.Greater(t, both, 0.8*alone)
}

func TestLightTrafficLeavesARailThatHasBecomeSlow(t *testing.T) {
	near, other := lan(60, 0), lan(4, 0)
	near.Burst, other.Delay = 32<<10, 600*time.Microsecond
	s := scenario(t, "requests", 1, near, other)
	near.Rate = 0.6 * mbit
	s.Changes = []steergen.Change{{Rail: 0, To: near}}
	assert.Greater(t, play(s, window, false)[1].PerSecond, 0.8*play(s.Alone(1), window, false)[0].PerSecond)
}

func TestADistantFastRailIsUsedBesideANearSlowOne(t *testing.T) {
	far := lan(40, 0)
	far.Delay = 20 * time.Millisecond
	s := scenario(t, "put4k", 1, lan(6, 0), far)
	assert.Greater(t, play(s, window, false)[0].PerSecond, 0.9*play(s.Alone(1), window, false)[0].PerSecond)
}

func TestADegradedRailHelpsWithALoadThatTheOtherCannotDeliverSooner(t *testing.T) {
	loads["deep"] = load{workers: 4, size: 4 << 20}
	defer delete(loads, "deep")
	w := newWorld(scenario(t, "deep", 1, lan(40, 0), lan(40, 0.04)))
	w.run(settle, nil)
	assert.True(t, w.lane(1).Quality().Degraded)
	assert.Greater(t, w.share(1), 0.2)
}

func TestAStandbyTakesOverFromARailThatDeliversLittleAndHandsBack(t *testing.T) {
	for _, bad := range []steergen.Rail{lan(30, 0.1), lan(3, 0)} {
		w := withStandby(scenario(t, "bulk", 1, lan(30, 0), lan(30, 0)))
		assert.Less(t, w.share(1), 0.01)
		w.planes[0].Rail = bad
		w.run(settle, nil)
		assert.Greater(t, w.mbits(), 25.0, "%v", bad)
		assert.True(t, w.lane(0).Quality().Degraded, "%v", bad)
		w.planes[0].Rail = lan(30, 0)
		w.run(10*time.Second, nil)
		assert.Less(t, w.share(1), 0.01, "%v", bad)
		assert.False(t, w.lane(0).Quality().Degraded, "%v", bad)
	}
}

func TestAStandbyStaysIdleBesideARailThatDeliversMostOfWhatItWould(t *testing.T) {
	for _, rails := range [][]steergen.Rail{{lan(30, 0.01), lan(30, 0)}, {lan(15, 0), lan(30, 0)}, {lan(30, 0.04), lan(3, 0)}} {
		w := withStandby(scenario(t, "bulk", 1, rails...))
		w.run(settle, nil)
		assert.False(t, w.lane(1).Carries(), "%v", rails)
		assert.Less(t, w.share(1), 0.05, "%v", rails)
	}
}

func TestADrainHasAnIdleRailMeasured(t *testing.T) {
	for _, loss := range []float64{0, 0.06} {
		w := withStandby(scenario(t, "requests", 1, lan(40, 0), lan(40, loss)))
		w.lane(0).SetUse(w.now, session.Draining)
		w.senders[0].ends[0].carryOut()
		require.True(t, w.lane(1).Quality().Proving)
		for end := w.now + settle; w.lane(1).Quality().Proving; w.runFor(time.Millisecond) {
			require.Less(t, w.now, end)
		}
		assert.Equal(t, loss > 0, w.lane(1).Quality().Doubtful)
	}
}

// A management network is meant to be slow, and the operator has chosen it as the fallback.
func TestADrainMayLeaveOnlyASlowStandby(t *testing.T) {
	w := withStandby(scenario(t, "bulk", 1, lan(100, 0), lan(2, 0)))
	w.lane(0).SetUse(w.now, session.Draining)
	w.senders[0].ends[0].carryOut()
	for range 8 {
		w.run(time.Second, nil)
		assert.False(t, w.lane(1).Quality().Doubtful)
	}
	assert.False(t, w.lane(1).Quality().Proving)
}
