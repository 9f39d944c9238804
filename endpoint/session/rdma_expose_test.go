package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

func TestFreshAddressesDoNotCountTowardsKeyLimit(t *testing.T) {
	h, first, near := postedPut(t, 1, 0)
	require.NoError(t, near.Placed(h.now, 1))
	require.NoError(t, h.outcome(first))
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
		g.ctl.discard()
		require.NoError(t, r.Revoke())
	}
	require.LessOrEqual(t, len(g.exposed.regions), maxExposed)

	late := h.put(64<<10, nil) // to a region that the target has forgotten
	require.NoError(t, near.Placed(h.now, 1))
	require.ErrorIs(t, h.outcome(late), rma.ErrRevoked)
	require.False(t, g.Fenced())
}

func TestRecycledKeyIsNotIssuedTwice(t *testing.T) {
	h, o, g := postedPut(t, 1, 0)
	require.NoError(t, g.Placed(h.now, 1))
	require.NoError(t, h.outcome(o))
	require.NoError(t, h.region.Revoke())
	next, err := h.regions.Register(make([]byte, 1<<20), rma.RemoteWrite)
	require.NoError(t, err)
	h.region = next
	h.keys = 0 // the driver recycles the key of the revoked region
	o = h.put(64<<10, nil)
	require.Len(t, h.wanted, 1)
	require.True(t, h.register(), "a write with the old key may be in flight")
	require.False(t, h.register())
	require.NoError(t, g.Placed(h.now, 1))
	require.NoError(t, h.outcome(o))
}

func TestDuplicateAndExcessKeyRequestsAreProtocolErrors(t *testing.T) {
	h := newRig(t, 1, 0)
	g := h.gens[0][1]
	key := h.region.Key()
	ask := wire.Map{Ask: 1, Region: key.Region(), Token: key.Token()}
	require.NoError(t, g.exposed.handleRequest(ask))
	require.ErrorIs(t, g.exposed.handleRequest(ask), ErrProtocol)
	for range maxKeyRequests - 1 {
		r, err := h.regions.Register(make([]byte, 8), rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, g.exposed.handleRequest(wire.Map{Ask: 1, Region: r.Key().Region(), Token: r.Key().Token()}))
	}
	r, err := h.regions.Register(make([]byte, 8), rma.RemoteWrite)
	require.NoError(t, err)
	require.ErrorIs(t, g.exposed.handleRequest(wire.Map{Ask: 1, Region: r.Key().Region(), Token: r.Key().Token()}), ErrProtocol)
}

func TestExposedRegionsAndIssuedKeysAreBounded(t *testing.T) {
	h := newRig(t, 1, 0)
	g := h.gens[0][1]
	expose := func(revoke bool) {
		r, err := h.regions.Register(make([]byte, 8), rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, g.exposed.handleRequest(wire.Map{Ask: 1, Region: r.Key().Region(), Token: r.Key().Token()}))
		g.ctl.discard()
		for _, fx := range h.s[1].Effects(nil) {
			if fx.Kind == MapWanted {
				h.wanted = []Effect{fx}
				h.keys++
				m, err := r.Map(func([]byte) (func(), error) { return func() {}, nil })
				require.NoError(t, err)
				require.False(t, g.Mapped(h.now, Registration{Region: r, Mapping: m, Key: h.keys}))
			}
		}
		if revoke {
			require.NoError(t, r.Revoke())
		}
	}
	for range maxExposed {
		expose(false)
	}
	require.Len(t, g.exposed.regions, maxExposed)
	expose(false)
	require.Len(t, g.exposed.regions, maxExposed, "a further region is not exposed")
	for _, e := range g.exposed.regions {
		require.NoError(t, e.mapping.Region().Revoke())
	}
	for range maxIssuedKeys - maxExposed {
		expose(true)
	}
	require.False(t, g.Fenced())
	expose(true)
	require.True(t, g.Fenced(), "the generation is replaced at the limit of issued keys")
}
