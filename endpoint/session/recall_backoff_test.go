package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// untilTakenBack lets time pass until side 0 has the answer to its Recall, and returns before it writes the work again.
func (h *rig) untilTakenBack() {
	for range 100 {
		h.now += time.Millisecond
		for i, s := range h.s {
			s.Tick(h.now)
			h.carryOut(i)
			h.move(i, h.gens[0])
			h.move(i, h.gens[1])
		}
		if h.s[0].Stats().CopiedBytes > 0 {
			return
		}
	}
	h.t.Fatal("nothing was recalled")
}

// kindsOfWork start one piece of work each. The simulator's profile slow-links covers messages, and the effect on a slow link.
var kindsOfWork = map[string]func(h *rig){
	"small put": func(h *rig) { h.put(100, nil) },
	"large put": func(h *rig) { h.put(32<<10, nil) },
	"forget": func(h *rig) {
		h.s[0].forgets.add(1)
		h.s[0].forgets.flush()
		h.settle()
	},
}

func TestRecalledWorkTakesItsRecallBackoffToTheNextLane(t *testing.T) {
	for name, start := range kindsOfWork {
		t.Run(name, func(t *testing.T) {
			h := newRecallRig(t, 0)
			began := h.now
			h.strand(0, func() { start(h) })
			h.untilTakenBack()
			lost := h.now - began
			h.stopped = h.gens[1][0]
			h.settle()
			assert.InDelta(t, lost, h.stopped.recallBackoff(), float64(time.Millisecond))
		})
	}
}

func TestProgressEndsARecallBackoff(t *testing.T) {
	h := newRecallRig(t, 0)
	var put *Op
	h.strand(0, func() {
		put = h.put(32<<10, nil)
		kindsOfWork["forget"](h)
	})
	h.untilTakenBack()
	require.NotZero(t, put.recallBackoff())
	require.NotZero(t, h.s[0].forgets.recallBackoff)
	h.pass(10 * time.Millisecond)
	require.NoError(t, h.outcome(put))
	assert.Zero(t, put.recallBackoff())
	assert.Zero(t, h.s[0].forgets.recallBackoff)
}
