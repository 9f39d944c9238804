package actors

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// onPipe puts a node on an in-memory network.
func onPipe(network *railtest.Network, address string) func(*Config) {
	return func(c *Config) {
		c.Transports, c.Rails = []rail.Kind{network.Kind()}, []rail.Binding{{Kind: railtest.KindPipe, Address: address}}
	}
}

func TestFreeIsRefusedWhileMemoryIsInUse(t *testing.T) {
	network, ctx := railtest.NewNetwork(), testContext(t)
	a, b := node(t, onPipe(network, "a:1")), node(t, onPipe(network, "b:1"))
	e, err := a.Connect(ctx, b.Address())
	require.NoError(t, err)
	remote, err := b.Register(make([]byte, 100), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	buf, err := a.Alloc(10_000)
	require.NoError(t, err)
	require.NotNil(t, a.manager().Regions().Covering(buf), "RDMA rails may use it in place")
	for _, other := range [][]byte{nil, buf[1:], buf[:10:10], make([]byte, 10_000)} {
		require.ErrorIs(t, a.Free(other), ErrNotAllocated)
	}
	require.ErrorIs(t, b.Free(buf), ErrNotAllocated)

	region, err := a.Register(buf[9999:], rma.RemoteRead)
	require.NoError(t, err)
	require.ErrorIs(t, a.Free(buf), ErrInUse)
	require.NoError(t, region.Revoke())

	for name, start := range map[string]func() *rma.Op{
		"put":    func() *rma.Op { return e.StartPut(remote.Key(), 0, buf[5:6]) },
		"fenced": func() *rma.Op { return e.StartGet(remote.Key(), 0, buf[5:6], rma.Fence()) },
		"vectored": func() *rma.Op {
			return e.StartGetV(remote.Key(), []rma.Piece{{Data: []byte{0}}, {Offset: 9, Data: buf[5:6]}})
		},
	} {
		network.Wire("a", "b").Cut()
		op := start()
		require.ErrorIs(t, a.Free(buf), ErrInUse, name)
		network.Wire("a", "b").Heal()
		require.NoError(t, op.Wait(ctx))
	}
	require.NoError(t, a.Free(buf[:0]))
	require.ErrorIs(t, a.Free(buf), ErrNotAllocated)
	require.Nil(t, a.manager().Regions().Covering(buf))
}
