package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// The put must complete exactly once, whether or not the interrupted write had reached the peer.
func TestBreakOffDuringWriteReroutesThePlan(t *testing.T) {
	for _, written := range []bool{false, true} {
		h := newRig(t, 0, 2)
		op := &Op{Kind: Put, Region: h.region.Key().Region(), Token: h.region.Key().Token(), Data: make([]byte, 100)}
		for i := range op.Data {
			op.Data[i] = byte(i + 1)
		}
		h.s[0].Start(h.now, op)
		h.carryOut(0)
		var g *Generation
		var plan rma.Gather
		for _, ends := range h.gens {
			if ends[0].tx.token && filled(ends[0], h.now, &plan) {
				g = ends[0]
				if written {
					var all []byte
					for _, b := range plan.Bufs {
						all = append(all, b...)
					}
					h.arrive(ends[1], all)
				}
				break
			}
		}
		require.NotNil(t, g)
		g.BreakOff(h.now, ErrFenced)
		require.True(t, g.IsQuiet())
		require.Empty(t, h.outcomes[op], "the peer's final count is not known yet")
		h.settle()
		require.Equal(t, []error{nil}, h.outcomes[op])
		require.Equal(t, op.Data, h.region.Bytes()[:100])
		require.Zero(t, op.pins)
		g.BreakOff(h.now, ErrFenced) // a second call has no effect
	}
}

func TestBreakOffDuringReadMakesGenerationQuiet(t *testing.T) {
	h := newRig(t, 0, 2)
	g := h.gens[0][0]
	var in rma.Scatter
	require.NoError(t, g.Want(h.now, &in))
	h.s[0].Lost(h.now, g, ErrFenced)
	require.False(t, g.IsQuiet())
	g.BreakOff(h.now, ErrFenced)
	require.True(t, g.IsQuiet())
	h.settle()
	require.False(t, h.s[0].Open())
}
