package endpoint

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// effort is the work of one endpoint.
type effort struct{ checks, pings, recalls uint64 }

// supervisionDuring returns the work that f causes at a.
func (bd *bed) supervisionDuring(f func()) effort {
	checks, pings, recalls := PeerOf(bd.ab).Supervision()
	f()
	var s effort
	s.checks, s.pings, s.recalls = PeerOf(bd.ab).Supervision()
	return effort{s.checks - checks, s.pings - pings, s.recalls - recalls}
}

// answerAfter delays all of b's answers, as a long run queue would.
func (bd *bed) answerAfter(delay time.Duration) {
	for _, c := range bd.cables {
		c.(*pipeWire).Delay(bothWays, delay/2+50*time.Microsecond)
	}
}

// warmBed returns a bed whose rails are measured, and a function that makes one small put.
func warmBed(t *testing.T) (*bed, func() time.Duration) {
	bd := virtualBed(t, bedSpec{rails: 2})
	bd.measureRails()
	put := bd.smallPut()
	repeat(20, 100*time.Millisecond, put)
	return bd, put
}

func repeat(n int, pause time.Duration, put func() time.Duration) {
	for range n {
		put()
		pass(pause)
	}
}

// shortestTrip returns the least of the rails' smoothed round trips.
func (bd *bed) shortestTrip() (trip time.Duration) {
	bd.ab.inspect(func() { trip = min(bd.ab.s.Lane(0).RoundTrip, bd.ab.s.Lane(1).RoundTrip) })
	return trip
}

func TestLateAnswersOnAllRailsCauseNoMoreSupervision(t *testing.T) {
	const puts = 20
	for _, delay := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond} {
		virtually(t, func(t *testing.T) {
			bd, put := warmBed(t)
			bd.answerAfter(delay)
			repeat(3, 100*time.Millisecond, put)
			work := bd.supervisionDuring(func() { repeat(puts, 100*time.Millisecond, put) })
			require.Zero(t, work.recalls, delay)
			require.LessOrEqual(t, work.pings, uint64(3*puts), delay)
			require.LessOrEqual(t, work.checks, uint64(4*puts), delay)
			bd.nobodyDown()
		})
	}
}

func TestPromptAnswersLeaveNoCheckPending(t *testing.T) {
	const puts = 20
	virtually(t, func(t *testing.T) {
		bd, put := warmBed(t)
		work := bd.supervisionDuring(func() { repeat(puts, 100*time.Millisecond, put) })
		require.Less(t, work.checks, uint64(puts/2))
	})
}

func TestSupervisionBacksOffWhileThePeerIsPaused(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd, put := warmBed(t)
		for _, c := range bd.cables {
			c.(*pipeWire).Stall(bothWays)
		}
		done := make(chan time.Duration)
		work := bd.supervisionDuring(func() {
			go func() { done <- put() }()
			pass(1900 * time.Millisecond)
		})
		require.LessOrEqual(t, work.recalls, uint64(4))
		require.LessOrEqual(t, work.pings, uint64(24), "one every 50 ms on each rail would be 76")
		require.LessOrEqual(t, work.checks, uint64(40))
		require.Len(t, bd.a.events.of(rail.RailSuspect), 2)
		bd.heal()
		<-done
		pass(time.Millisecond)
		require.Len(t, bd.a.events.of(rail.RailTrusted), 2, "the first answer ends the backoff")
	})
}

func TestFailoverIsQuickUnlessAProcessIsOverloaded(t *testing.T) {
	const quick = 15 * time.Millisecond
	overload := func(bd *bed, put func() time.Duration) {
		bd.answerAfter(300 * time.Millisecond)
		repeat(5, 0, put)
	}
	for name, before := range map[string]func(bd *bed, put func() time.Duration){
		"after a pause": func(bd *bed, put func() time.Duration) {
			for _, c := range bd.cables {
				c.(*pipeWire).Stall(bothWays)
			}
			time.AfterFunc(time.Second, bd.heal)
			put()
			bd.answerAfter(0)
			repeat(2, 60*time.Millisecond, put)
		},
		"steady traffic after an overload": func(bd *bed, put func() time.Duration) {
			overload(bd, put)
			bd.answerAfter(0)
			repeat(50, 20*time.Millisecond, put)
			bd.back().probeRails() // the peer declines recalls for as long as it believes the round trip to be
			pass(time.Millisecond)
		},
		"a route that has become longer": func(bd *bed, put func() time.Duration) {
			bd.answerAfter(10 * time.Millisecond)
			repeat(450, 100*time.Millisecond, put)
		},
		"a quiet time after an overload": func(bd *bed, put func() time.Duration) {
			overload(bd, put)
			bd.answerAfter(0)
			pass(20 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var longest, trip time.Duration
			// The puts take either rail, and not the same one in each run. So the runs go on until a cut has hit it.
			for cut := 0; cut < 2 || cut < 40 && longest <= time.Millisecond; cut++ {
				virtually(t, func(t *testing.T) {
					bd, put := warmBed(t)
					before(bd, put)
					trip = bd.shortestTrip()
					bd.cables[cut%2].BlackHole(bothWays)
					longest = max(longest, put())
				})
			}
			require.Greater(t, longest, time.Millisecond)
			require.Less(t, longest, quick+4*trip)
		})
	}
}

func TestOverloadedSessionFindsADeadRail(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd, put := warmBed(t)
		bd.answerAfter(200 * time.Millisecond)
		repeat(5, 0, put)
		var waits []time.Duration
		began := time.Now()
		bd.cables[0].BlackHole(bothWays)
		for len(bd.a.events.of(rail.RailDown)) == 0 {
			waits = append(waits, put())
			require.Less(t, time.Since(began), 5*time.Second)
		}
		require.Less(t, slices.Max(waits), 2*time.Second)
	})
}

func TestChecksWaitForALateReader(t *testing.T) {
	virtually(t, func(t *testing.T) {
		k := lateReaderKind{local: true}
		bd := k.bed(t, 2)
		put := bd.smallPut()
		repeat(20, 100*time.Millisecond, put)
		k.delay(300*time.Millisecond, 300*time.Millisecond)
		work := bd.supervisionDuring(func() { repeat(2, 0, put) })
		require.Zero(t, work.recalls)
		require.Less(t, work.checks, uint64(40))
	})
}

func TestNoCandidateIsDialedBesideALateProcess(t *testing.T) {
	virtually(t, func(t *testing.T) {
		var k lateReaderKind
		bd := k.bed(t, 1)
		k.delay(900*time.Millisecond, 900*time.Millisecond)
		handshakes := bd.b.server.Stats().Started
		bd.untilRailDown(1500 * time.Millisecond)
		require.NotEmpty(t, bd.a.events.of(rail.RailSuspect))
		require.Equal(t, handshakes, bd.b.server.Stats().Started)
	})
}
