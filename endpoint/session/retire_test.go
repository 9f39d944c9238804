package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// takeControl reports whether a control frame waits for the next write of g, and drops it.
func takeControl(g *Generation) bool {
	defer g.ctl.discard()
	return len(g.ctl.frames) > 0
}

func TestAnUnansweredRetiredIsRepeatedLessAndLessOften(t *testing.T) {
	h := newRig(t, 0, 2)
	h.s[0].Lost(h.now, h.gens[0][0], ErrReplaced)
	copies := 0
	for end := h.now + 5*time.Second; h.now < end; h.now += time.Millisecond {
		if h.s[0].Tick(h.now); takeControl(h.gens[1][0]) {
			copies++
		}
	}
	assert.InDelta(t, 9, copies, 1)
}

func TestARepeatedRetiredIsAnsweredOnlyOnItsOwnLane(t *testing.T) {
	h := newRig(t, 0, 3)
	h.s[0].Lost(h.now, h.gens[0][0], ErrReplaced)
	retired := h.gens[0][0].retiredFrame()
	via, other := h.gens[1][1], h.gens[2][1]
	for _, first := range []bool{true, false} {
		h.arrive(via, retired.Append(nil))
		require.True(t, takeControl(via))
		assert.Equal(t, first, takeControl(other))
	}
}

// Its HCA hangs, so no handshake carries the count, and the next repetition may be a second away.
func TestANewConnectionRepeatsTheCountOfAHaltedOne(t *testing.T) {
	h := newRig(t, 1, 0)
	halted := h.gens[0][0]
	halted.Halted(h.now)
	require.False(t, halted.life.quiet())
	fresh := h.s[0].Lane(1).Attach(h.now, 3, nil)
	assert.Contains(t, fresh.ctl.frames, control{retired: halted})
}
