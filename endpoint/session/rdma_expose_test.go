package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestFreshAddressesNeverWearAGenerationOut(t *testing.T) {
	h, first, near := heldPut(t, 1, 0)
	require.NoError(t, near.Placed(h.now, 1))
	require.NoError(t, h.ended(first))
	require.NoError(t, h.region.Revoke())
	g := h.gens[0][1]
	for range maxIssuedKeys + 1 {
		r, err := h.regions.Register(make([]byte, 8), rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, g.exposed.handleRequest(wire.Map{Ask: 1, Region: r.Key().Region(), Token: r.Key().Token()}))
		m, err := r.Map(func([]byte) (func(), error) { return func() {}, nil })
		require.NoError(t, err)
		require.False(t, g.Mapped(h.now, Registration{Region: r, Mapping: m, Key: 1, FreshAddress: true}))
		require.Equal(t, wire.CodeOK, g.ctl.frames[0].keyReply.Code)
		g.ctl.frames = nil
		require.NoError(t, r.Revoke())
	}
	require.LessOrEqual(t, len(g.exposed.regions), maxExposed)

	late := h.put(64<<10, nil) // to a region that the target has forgotten
	require.NoError(t, near.Placed(h.now, 1))
	require.ErrorIs(t, h.ended(late), rma.ErrRevoked)
	require.False(t, g.Fenced())
}
