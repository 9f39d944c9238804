//go:build fakehca

package fakehca

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rma"
)

func (h *host) newPool(t *testing.T, limit int) *actors.Pool {
	pool, err := h.NewPool(actors.PoolConfig{Limit: limit})
	require.NoError(t, err)
	return pool
}

func lease(t *testing.T, pool *actors.Pool, size int) (*actors.Buffer, rma.Key) {
	buf, err := pool.Lease(deadline(t), size, readWrite)
	require.NoError(t, err)
	fields, err := buf.Ref().Fields()
	require.NoError(t, err)
	return buf, fields.Key
}

func TestLeasesPinNothing(t *testing.T) {
	for _, model := range []string{"mlx5", "bnxt_re"} {
		t.Run(model, func(t *testing.T) {
			for setting, value := range models[model] {
				device(0).set(t, setting, value)
				device(1).set(t, setting, value)
			}
			p := connect(t, steady, 1)
			pool := p.b.newPool(t, mib)
			before, _ := lease(t, pool, 12*kib) // so that the others do not start with the pool
			registered, written := device(1).since("registered_bytes"), device(1).since("written_bytes")
			for i := range 600 { // more than one window index has keys
				buf, key := lease(t, pool, 20*kib+i)
				p.roundTrip(key, filled(buf.Len(), byte(i)), make([]byte, buf.Len()))
				require.Equal(t, filled(buf.Len(), byte(i)), buf.Bytes())
				require.NoError(t, buf.Release())
			}
			require.Equal(t, make([]byte, 12*kib), before.Bytes())
			require.Zero(t, p.restarts())
			if model == "mlx5" {
				require.EqualValues(t, mib, registered())
				require.Greater(t, written(), int64(300*20*kib), "puts are RDMA writes")
			} else {
				require.Zero(t, registered()+written(), "without windows, puts are copied")
			}
		})
	}
}

// The peer still has the remote key of the first buffer when the second, at the same address and with the same window index, is exposed.
func TestStaleRemoteKeyMissesTheNextLease(t *testing.T) {
	device(1).set(t, "window_tags", 1)
	p := connect(t, actors.Config{Policy: redial}, 1)
	pool := p.b.newPool(t, 64*kib)
	first, stale := lease(t, pool, 64*kib)
	p.awaitWrites(stale, filled(64*kib, 1), 1)
	require.NoError(t, first.Release())
	second, key := lease(t, pool, 64*kib)
	p.awaitWrites(key, filled(64*kib, 2), 1)
	require.ErrorIs(t, p.Put(deadline(t), stale, 0, filled(64*kib, 3)), rma.ErrRevoked)
	require.Equal(t, 64*kib, bytes.Count(second.Bytes(), []byte{2}))
}

func TestBufferThatADeviceMayStillWriteIsNotRecycled(t *testing.T) {
	p := &pair{t: t, a: start(t, steady, device(6).rail()), b: start(t, steady, device(7).rail())} // they leak a window
	var err error
	p.Endpoint, err = p.a.Connect(deadline(t), p.b.Address())
	require.NoError(t, err)
	pool := p.b.newPool(t, 64*kib)
	buf, key := lease(t, pool, 64*kib)
	p.awaitWrites(key, make([]byte, 64*kib), 7)
	device(7).refuse(t, "dealloc_mw", syscall.EIO)
	device(7).refuse(t, "modify_qp", syscall.EIO)
	device(7).refuse(t, "destroy_qp", syscall.EIO)
	closed := device(7).since("close_device.calls")
	require.ErrorIs(t, buf.Release(), rma.ErrStillMapped)
	require.Equal(t, 64*kib, pool.Stats().Used)
	eventually(t, "the failed device is closed", func() bool { return closed() > 0 })
}
