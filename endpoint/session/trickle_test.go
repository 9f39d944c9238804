package session

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// trickleIn delivers the beginning of a put on lane 0, in a packet after each gap. It returns the receiver's generation.
func (h *rig) trickleIn(gaps ...time.Duration) *Generation {
	const packet = 1400
	from, to, key := h.gens[0][0], h.gens[0][1], h.region.Key()
	h.s[0].Lane(1).SetUse(h.now, Standby)
	h.s[0].Start(h.now, &Op{Kind: Put, Region: key.Region(), Token: key.Token(), Data: make([]byte, 64<<10)})
	h.carryOut(0)
	var plan rma.Gather
	require.True(h.t, filled(from, h.now, &plan))
	bytes := slices.Concat(plan.Bufs...)
	for i, gap := range slices.Concat([]time.Duration{0}, gaps) {
		h.now += gap
		h.arrive(to, bytes[i*packet:][:packet])
	}
	return to
}

func TestAPayloadThatTricklesInIsNotSilent(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		gaps    []time.Duration
		silence time.Duration
		goesOn  bool
	}{
		"between two packets": {[]time.Duration{40 * ms, ms, 40 * ms, ms}, 60 * ms, true},
		"after its last":      {[]time.Duration{40 * ms, ms, 40 * ms, ms}, 130 * ms, false},
		"after one stall":     {[]time.Duration{ms, 200 * ms, ms}, 10 * ms, false},
		"after a second":      {[]time.Duration{900 * ms, 900 * ms}, maxQueueWait, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newRecallRig(t, 0)
			g := h.trickleIn(c.gaps...)
			h.now += c.silence
			assert.Equal(t, c.goesOn, !h.decide(h.recallFirstFrame()), "the Recall is declined")
			g.s.Suspect(h.now, g, errors.New("silent"))
			assert.Equal(t, c.goesOn, g.Excused(h.now, 0), "the suspect is spared")
		})
	}
}
