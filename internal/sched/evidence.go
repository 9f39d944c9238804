package sched

import (
	"math"
	"slices"
	"time"
)

// evidence bounds a path's rate from both sides, for judgments that operators see. The estimate that steers data reacts quickly, and so
// it errs: a stalled CPU makes it too low, and a shaper's burst too high.
type evidence struct {
	// shown is the highest rate, in bytes per second, that the path has kept up for more than a burst.
	shown float64
	// limits are the latest independent measurements of its capacity. 0 stands for one that found no limit.
	limits [3]float64
	count  int

	// The data since the last measurement of each kind.
	since               time.Duration
	bytes, limitedBytes uint64
	limitedTime         time.Duration
}

const (
	// A rate is shown by shownBytes and shownTime, or more of both.
	shownBytes = trainRounds * ProbeSize
	shownTime  = 100 * time.Millisecond
)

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
func (e *evidence) addData(now, busy time.Duration, bytes uint64, delayed bool) {
	if e.bytes += bytes; e.bytes >= shownBytes && now-e.since >= shownTime {
		e.shown = max(e.shown, float64(e.bytes)/(now-e.since).Seconds())
		e.since, e.bytes = now, 0
	}
	if !delayed {
		if float64(bytes)/busy.Seconds() > e.ceiling() {
			e.addLimit(0)
		}
		return
	}
	if e.limitedBytes, e.limitedTime = e.limitedBytes+bytes, e.limitedTime+busy; e.limitedTime >= rateMemory {
		e.addLimit(float64(e.limitedBytes) / e.limitedTime.Seconds())
		e.limitedBytes, e.limitedTime = 0, 0
	}
}

// addTrain records a train of probes that has kept up the rate shown, and has measured sample.
func (e *evidence) addTrain(shown, sample float64, limit bool) {
	if !limit {
		sample = 0
	}
	e.shown = max(e.shown, shown)
	e.addLimit(sample)
}
