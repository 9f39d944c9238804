package endpoint

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/internal/handshake"
	"railyard/internal/base/shutdown"
	"railyard/rma"
	"railyard/wire"
)

func TestWaitForAConcurrentCreationEndsWithItsContext(t *testing.T) {
	table := newPeerTable(2, time.Minute, new(shutdown.State))
	release, err := table.reserve(t.Context(), "a:1")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = table.reserve(ctx, "a:1")
	require.ErrorIs(t, err, context.Canceled)
	release()
	_, err = table.reserve(t.Context(), "a:1")
	require.NoError(t, err, "the first attempt added no endpoint")
}

func TestRetiringEndpointFreesItsSlotButIsStillKnown(t *testing.T) {
	table, e := newPeerTable(1, time.Minute, new(shutdown.State)), &Endpoint{address: "a:1"}
	e.hs.Open(nil, wire.NodeID{})
	require.True(t, table.add(e))
	_, err := table.reserve(t.Context(), "a:1")
	require.ErrorIs(t, err, handshake.ErrPeerExists)
	_, err = table.reserve(t.Context(), "b:1")
	require.ErrorIs(t, err, rma.ErrLimit)

	table.retire(1, e)
	require.Nil(t, table.withAddress("a:1"))
	require.Nil(t, table.withSession(e.hs.ID()))
	require.Same(t, e, table.predecessor("a:1"))
	require.Len(t, table.listAll(), 1)
	key, _ := table.closedKey(e.hs.ID())
	require.Equal(t, e.hs.Key(), key)
	_, err = table.reserve(t.Context(), "b:1")
	require.NoError(t, err)

	table.remove(e)
	require.Empty(t, table.listAll())
	table.phase.Enter(shutdown.Closing)
	require.False(t, table.add(e))
}
