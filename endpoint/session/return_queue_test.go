package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTheReturnQueueIgnoresTheOffsetAndDriftOfThePeersClock(t *testing.T) {
	for _, ppm := range []int64{-400, 0, 400} {
		var q returnQueue
		arrives := func(now, queued time.Duration) time.Duration {
			sent := now - queued
			queued = q.sample(now, uint64(time.Hour+sent+time.Duration(sent.Milliseconds()*ppm)), time.Minute)
			q.average(queued, true)
			return queued
		}
		now := time.Second
		for ; now < 10*time.Minute; now += 100 * time.Millisecond {
			arrives(now, 0)
		}
		assert.Zero(t, q.delay(), "%d ppm", ppm)
		assert.InDelta(t, 30*time.Millisecond, arrives(now, 30*time.Millisecond), float64(100*time.Microsecond), "%d ppm", ppm)
	}
}

func TestASuspendedPeerLeavesNoReturnQueue(t *testing.T) {
	var q returnQueue
	q.sample(time.Second, uint64(time.Second), time.Millisecond)
	q.sample(20*time.Second, uint64(2*time.Second), time.Millisecond) // the reply to a ping, after its clock has stood still
	assert.LessOrEqual(t, q.sample(21*time.Second, uint64(3*time.Second), time.Minute), time.Millisecond)
}

func TestALateReaderIsNoQueue(t *testing.T) {
	var late, queueing, opposed returnQueue
	for i := range 200 {
		delay := time.Duration(i%8) * time.Millisecond
		late.average(delay, false)
		queueing.average(delay+time.Millisecond, false)
		opposed.average(delay, true)
	}
	assert.Zero(t, late.delay())
	assert.Greater(t, queueing.delay(), 4*time.Millisecond)
	assert.Greater(t, opposed.delay(), 3*time.Millisecond)
}

func TestALongerRouteIsAllowedForOnce(t *testing.T) {
	var longer, queueing returnQueue
	for i := range 200 {
		longer.average(2*time.Millisecond, false)
		queueing.average(time.Duration(1+i%3)*time.Millisecond, false)
	}
	assert.InDelta(t, 2*time.Millisecond, longer.delay(), float64(100*time.Microsecond))
	assert.Equal(t, ampleReturn, queueing.delay())
}

func TestOnlyAStandingReturnQueueDelaysARecall(t *testing.T) {
	h := newRecallRig(t, 0)
	lane, queue := h.s[0].Lane(0), &h.gens[0][0].gauge.back
	usual := lane.ackPatience()
	for range 4 {
		queue.average(90*time.Millisecond, true)
	}
	assert.Equal(t, usual, lane.ackPatience(), "a stall has held up four frames")
	for range 2 * returnSamples {
		queue.average(90*time.Millisecond, true)
	}
	assert.Greater(t, lane.ackPatience(), 90*time.Millisecond)
}

// docs/reference/limits.md states this figure.
func TestKnownWeaknessALongerRouteLooksLikeAQueueFor40Seconds(t *testing.T) {
	const added = 20 * time.Millisecond
	var q returnQueue
	now := time.Second
	q.sample(now, uint64(now), time.Second)
	changed := now
	for q.sample(now+added, uint64(now), time.Second) > 0 && now < time.Minute {
		now += 100 * time.Millisecond
	}
	assert.InDelta(t, 40, (now - changed).Seconds(), 1)
}
