package steering

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

// throttle makes a process stand still for a random part of each 100 ms, as in a container that uses up its CPU quota. That happens while
// it works, so a pause waits up to 20 ms for it to send something.
func (w *world) throttle(e *end, pause func() time.Duration) {
	began := w.now
	var freeze func()
	freeze = func() {
		if w.now-began < 20*ms && !slices.ContainsFunc(e.conns, func(c *conn) bool { return c.Gen.BytesInFlight() > 0 }) {
			w.after(50*us, freeze)
			return
		}
		e.thawAt = max(e.thawAt, min(w.now+pause(), began+100*ms-us))
	}
	freeze()
	w.after(100*ms, func() { w.throttle(e, pause) })
}

// pauses returns a source of random pauses. By the seed, they last up to 80 ms, 30 ms, or from 90 to 99 ms.
func pauses(seed uint64) func() time.Duration {
	random := rand.New(rand.NewPCG(seed, 0))
	span := [][2]time.Duration{{0, 80 * ms}, {0, 30 * ms}, {90 * ms, 99 * ms}}[seed%3]
	return func() time.Duration { return span[0] + time.Duration(random.Int64N(int64(span[1]-span[0]))) }
}

// untilDegraded returns how long it takes until the first sender finds a rail degraded, or the limit.
func (w *world) untilDegraded(limit time.Duration) time.Duration {
	began := w.now
	for ; w.now-began < limit; w.runFor(10 * ms) {
		for id := range w.planes {
			if w.lane(id).Quality().Degraded {
				return w.now - began
			}
		}
	}
	return limit
}

// worldWith returns a world with one sender, whose load is not among the named ones.
func worldWith(t *testing.T, seed uint64, l load, rails []steergen.Rail) *world {
	loads["own"] = l
	defer delete(loads, "own")
	s := scenario(t, "own", 1, rails...)
	s.Seed = seed
	return newWorld(s)
}

var pacedLoads = map[string]load{
	"small calls":  {workers: 5, messages: 1, size: 300, pace: 100 * ms},
	"larger calls": {workers: 10, messages: 1, size: 4 << 10, pace: 90 * ms},
	"one caller":   {workers: 1, messages: 1, size: 2 << 10, pace: 7 * ms},
	"busy callers": {workers: 4, messages: 1, size: 500, pace: 3 * ms},
	"puts":         {workers: 2, size: 32 << 10, pace: 130 * ms},
	"large puts":   {workers: 1, size: 256 << 10, pace: 330 * ms},
}

func TestAThrottledProcessHasNoDegradedRail(t *testing.T) {
	skipIfTooSlow(t)
	const limit = 30 * time.Second
	for name, l := range pacedLoads {
		for _, rails := range [][]steergen.Rail{nics(2, 10, 60*us), nics(8, 10, 60*us), nics(2, 1, 2*ms)} {
			for side, process := range []string{"client", "server"} {
				alarms := 0
				for seed := range *testSeeds {
					w := worldWith(t, seed, l, rails)
					w.runFor(time.Second)
					w.throttle(w.senders[0].ends[side], pauses(seed))
					if w.untilDegraded(limit) < limit {
						alarms++
					}
				}
				assert.Zero(t, alarms, "%s on %d rails of %v, with a throttled %s", name, len(rails), 2*rails[0].Delay, process)
			}
		}
	}
}

func TestASlowRailIsNoticedBesideAThrottledPeer(t *testing.T) {
	for throttled, limit := range map[bool]time.Duration{false: 3 * time.Second, true: 6 * time.Second} {
		w := worldWith(t, 1, loads["bulk"], []steergen.Rail{lan(100, 0), lan(100, 0)})
		w.runFor(2 * time.Second)
		if throttled {
			w.throttle(w.senders[0].ends[1], pauses(0))
		}
		w.planes[1].Rate = 2 * mbit
		w.untilDegraded(limit)
		assert.True(t, w.lane(1).Quality().Degraded, "throttled: %v", throttled)
	}
}

// Each put uses both rails, so neither is idle for long, and neither shows its rate for more than a burst.
func TestASlowRailIsNoticedBesideRarePuts(t *testing.T) {
	for _, name := range []string{"puts", "large puts"} {
		for slow := range 2 {
			w := worldWith(t, 1, pacedLoads[name], []steergen.Rail{lan(100, 0), lan(100, 0)})
			w.runFor(2 * time.Second)
			w.planes[slow].Rate = 3 * mbit
			w.untilDegraded(7 * time.Second)
			assert.True(t, w.lane(slow).Quality().Degraded, "rail %d beside %s", slow, name)
		}
	}
}
