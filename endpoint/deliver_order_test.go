package endpoint

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// faultInjector applies a seeded random sequence of faults to the cables.
type faultInjector struct {
	cables []cable
	rnd    *rand.Rand
	at     *peer // the node that must lose more than least rails
	least  int
	resets int
	holes  int
}

// run injects faults for the duration, and then heals all cables. On a slow machine it continues until enough rails have failed.
func (tr *faultInjector) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) || tr.lost() <= tr.least && time.Now().Before(end.Add(patience)); {
		w := tr.cables[tr.rnd.IntN(len(tr.cables))]
		tr.injectOne(w)
		if tr.rnd.IntN(4) > 0 { // otherwise this fault overlaps the next
			w.Heal()
		}
		tr.sleep(5, 80)
	}
	for _, w := range tr.cables {
		w.Heal()
	}
}

func (tr *faultInjector) lost() int { return len(tr.at.events.of(rail.RailDown)) }

func (tr *faultInjector) injectOne(w cable) {
	switch tr.rnd.IntN(8) {
	case 0, 1, 2:
		tr.resets++
		w.Reset()
	case 3:
		tr.holes++
		w.BlackHole(bothWays)
		tr.sleep(50, 500)
	case 4:
		tr.holes++
		w.BlackHole([]way{forth, back}[tr.rnd.IntN(2)])
		tr.sleep(50, 500)
	case 5:
		w.Cut()
		tr.resets++
		tr.sleep(10, 200)
	case 6: // flap
		for range 2 + tr.rnd.IntN(5) {
			w.Reset()
			tr.resets++
			tr.sleep(1, 40)
		}
	case 7: // a period of low bandwidth
		w.Slow(bothWays, 4<<20)
		tr.sleep(50, 300)
	}
}

// sleep pauses for a random number of milliseconds, so that the seed also determines the time between faults.
func (tr *faultInjector) sleep(least, most int) {
	time.Sleep(time.Duration(least+tr.rnd.IntN(most-least)) * time.Millisecond)
}

// Messages arrive exactly once and in order, in both directions, however the rails fail.
func TestMessagesArriveExactlyOnceInOrder(t *testing.T) {
	allKinds(t, func(t *testing.T, kind string) {
		rnd := seeded(t)
		bd := newBed(t, kind, bedSpec{rails: 3})
		there := startTalk(t, bd.a, bd.b, talkSpec{targets: 5, seed: rnd.Uint64()})
		back := startTalk(t, bd.b, bd.a, talkSpec{targets: 5, seed: rnd.Uint64()})
		tr := &faultInjector{cables: bd.cables, rnd: rnd, at: bd.a, least: sized(0, 20)}
		tr.run(time.Duration(sized(3, 60)) * time.Second)
		there.finish()
		back.finish()
		bd.nobodyDown()
		require.Greater(t, tr.lost(), tr.least, "the trouble broke something")
		require.Greater(t, there.total(), uint64(100))
		t.Logf("%d and %d messages, %d resets, %d black holes, %d rails down", there.total(), back.total(), tr.resets, tr.holes, tr.lost())
		bd.allUp()
	})
}
