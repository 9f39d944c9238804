package group

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

func TestTheOwnerReusesMemoryThatFits(t *testing.T) {
	const size = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		node := actorstest.New(t, 1).Node(0).Node
		var c copies
		use := func(size int) *actors.Pool {
			pool, buffer, err := c.lease(node, size)
			require.NoError(t, err)
			require.Len(t, buffer.Bytes(), size)
			require.NoError(t, buffer.Release())
			c.recycle(pool)
			return pool
		}
		closed := func(pool *actors.Pool) {
			_, err := pool.TryLease(1, rma.RemoteRead)
			require.ErrorIs(t, err, actors.ErrPoolClosed)
		}
		first := use(size)
		require.Same(t, first, use(size+size/32))
		require.Same(t, first, use(size/2))
		large := use(8 * size)
		closed(first)
		small := use(size)
		closed(large)
		c.recycle(nil)
		closed(small)
		closed(use(size))
	})
}
