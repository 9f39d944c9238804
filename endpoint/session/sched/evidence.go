package sched

import (
	"math"
	"slices"
	"time"
)

// limitsNeeded measurements in a row must find a limit before it counts against a path, since one may be a stalled CPU's.
const limitsNeeded = 3

// evidence bounds a path's rate from both sides, for judgments that operators see. The estimate that steers data reacts quickly, and so
// it errs: a stalled CPU makes it too low, and a shaper's burst too high.
type evidence struct {
	// shown is the highest rate, in bytes per second, that the path has kept up for more than a burst.
	shown float64
	// probed is set once a train of probes has had the chance to raise shown.
	probed bool
	// limits are the latest independent measurements of its capacity. 0 stands for one that found no limit.
	limits [limitsNeeded]float64
	count  int

	// The delayed data since the last of them.
	bytes uint64
	busy  time.Duration
}

// ceiling returns the most that the path may deliver, which is infinite unless all recent measurements have found a limit.
func (e *evidence) ceiling() float64 {
	if slices.Contains(e.limits[:], 0) {
		return math.Inf(1)
	}
	return slices.Max(e.limits[:])
}

func (e *evidence) addLimit(rate float64) {
	e.limits[e.count%len(e.limits)] = rate
	e.count++
}

// addData records bytes that were acknowledged within busy. delayed says that they took longer than the path's round trip.
func (e *evidence) addData(busy time.Duration, bytes uint64, delayed bool) {
	if !delayed {
		if float64(bytes)/busy.Seconds() > e.ceiling() {
			e.addLimit(0)
		}
		return
	}
	e.bytes, e.busy = e.bytes+bytes, e.busy+busy
	if e.busy >= trainTime {
		e.addLimit(float64(e.bytes) / e.busy.Seconds())
		e.bytes, e.busy = 0, 0
	}
}
