package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/wire"
)

func TestALatePingBehindOurOwnDataOnlyAgesTheAllowance(t *testing.T) {
	h := newRecallRig(t, 0)
	g := h.gens[0][0]
	s := g.s
	answerLate := func(inFlight uint64) {
		p := ping{at: s.now, inFlight: inFlight, bytesIn: g.lane.BytesIn}
		s.now += 50 * time.Millisecond
		g.noteTrip(p)
	}
	answerLate(0)
	answerLate(1 << 20)
	assert.Zero(t, s.OverloadAllowance())
	answerLate(0)
	assert.Greater(t, s.OverloadAllowance(), 50*time.Millisecond, "two late trips, and none in between that was prompt")
	for range 20 {
		answerLate(1 << 20)
	}
	assert.Zero(t, s.OverloadAllowance())
}

// An allowance would delay the recall if the busy rail fell silent.
func TestOneSlowRailBesideBulkGivesNoAllowance(t *testing.T) {
	h := newRecallRig(t, 0)
	busy, slow := h.gens[0][0], h.gens[1][0]
	s := busy.s
	answer := func(g *Generation, trip time.Duration, inFlight uint64) {
		p := ping{at: s.now, inFlight: inFlight, bytesIn: g.lane.BytesIn}
		s.now += trip
		g.noteTrip(p)
	}
	for range 3 {
		answer(slow, 50*time.Millisecond, 0)
		assert.Zero(t, s.OverloadAllowance())
		answer(busy, time.Millisecond, 1<<20)
	}
}

func TestAQueueOnAllRailsLengthensThePatienceOnlyOnce(t *testing.T) {
	h := newRecallRig(t, 0)
	l := h.s[0].Lane(0)
	l.path.Pinged(time.Millisecond/10, 0)
	l.s.overload.delay = 50 * time.Millisecond
	before := l.ackPatience()
	for range 3 {
		l.path.Pinged(50*time.Millisecond, 0)
	}
	assert.InDelta(t, before, l.ackPatience(), float64(time.Millisecond))
}

func TestABusyRailDoesNotHideASilentOne(t *testing.T) {
	h := newRecallRig(t, 0)
	silent, busy := h.strand(0, func() { h.put(100, nil) }), h.gens[1][0]
	for end := h.now + 100*time.Millisecond; h.now < end; {
		h.now += time.Millisecond
		busy.ReportSocket(h.now, true, true)
		h.s[0].Tick(h.now)
		h.arrive(busy, (&wire.Credit{}).Append(nil))
	}
	assert.NotZero(t, silent.Vitals().Overdue)
}
