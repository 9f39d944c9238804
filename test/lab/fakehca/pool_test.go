//go:build fakehca

package fakehca

import (
	"bytes"
	"cmp"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rma"
	"railyard/snapshot"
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
	device(7).set(t, "firmware_errno", int64(syscall.EIO))
	require.ErrorIs(t, buf.Release(), rma.ErrStillMapped)
	require.Equal(t, 64*kib, pool.Stats().Used)
}

// getOnce leases a buffer on b, has a get it once, and releases it. It returns how many bytes a device of a has read in place.
func (p *pair) getOnce(pool *actors.Pool, into []byte, d device) int64 {
	p.t.Helper()
	buf, key := lease(p.t, pool, len(into))
	copy(buf.Bytes(), filled(len(into), into[0]+1))
	read := d.since("read_bytes")
	require.NoError(p.t, p.Get(deadline(p.t), key, 0, into))
	require.True(p.t, bytes.Equal(buf.Bytes(), into))
	require.NoError(p.t, buf.Release())
	return read()
}

// awaitPooledReads repeats getOnce until a whole buffer has been read in place.
func (p *pair) awaitPooledReads(pool *actors.Pool, d device) {
	p.t.Helper()
	into, err := p.a.Alloc(64 * kib)
	require.NoError(p.t, err)
	eventually(p.t, "a pooled buffer is read in place", func() bool { return p.getOnce(pool, into, d) == 64*kib })
}

func TestBufferThatIsUsedOnceIsReadInPlace(t *testing.T) {
	for _, size := range []int{16 * kib, 256 * kib, 4 * mib} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			p := connect(t, steady, 1)
			pool, allocations := p.b.newPool(t, 4*mib), device(1).since("objects")
			into, err := p.a.Alloc(size)
			require.NoError(t, err)
			eventually(t, "both ends are registered", func() bool { return p.getOnce(pool, into, 0) == int64(size) })
			eventually(t, "the device has spare windows", func() bool { return allocations() > 8 })
			device(1).set(t, "alloc_mw.delay_us", forever)
			for range 8 {
				require.EqualValues(t, size, p.getOnce(pool, into, 0))
			}
			eventually(t, "the spare windows are used up", func() bool { return p.getOnce(pool, into, 0) == 0 })
			require.Greater(t, p.b.Snapshot().RDMA.Copied.NoWindow, uint64(size/2)) // short pieces count as small
			require.Zero(t, p.restarts())
		})
	}
}

// Binds wait behind a put that the device has hardly begun. Neither Release nor Revoke waits for that put, or breaks the rail.
func TestReleaseWithdrawsAWaitingBind(t *testing.T) {
	p := connect(t, steady, 1)
	pool, sink := p.b.newPool(t, mib), p.a.register(t, make([]byte, 64*kib), readWrite)
	p.awaitPooledReads(pool, 0)
	back, err := p.b.Connect(deadline(t), p.a.Address())
	require.NoError(t, err)
	region := p.b.register(t, make([]byte, 64*kib), readWrite)
	eventually(t, "the region is registered, as a put's source", func() bool {
		before := p.b.Snapshot().RDMA.ZeroCopyBytes
		require.NoError(t, back.Put(deadline(t), sink.Key(), 0, region.Bytes()))
		return p.b.Snapshot().RDMA.ZeroCopyBytes > before
	})

	fast, written := device(1).set(t, "packet_us", 300_000), device(0).since("written_bytes")
	slow := back.StartPut(sink.Key(), 0, make([]byte, 64*kib))
	eventually(t, "the slow put has begun", func() bool { return written() > 0 })
	buf, key := lease(t, pool, 64*kib)
	allocations := device(1).since("alloc_mw.calls")
	ops := []*rma.Op{p.StartPut(key, 0, filled(64*kib, 1)), p.StartPut(region.Key(), 0, filled(64*kib, 1))}
	eventually(t, "both have taken a window", func() bool { return allocations() >= 4 })
	canceled := timeout(t, time.Millisecond)
	for _, op := range ops {
		_ = op.Cancel(canceled) // nothing of it has left, since it has no key yet
	}
	require.NoError(t, buf.Release())
	require.NoError(t, region.Revoke())
	require.False(t, slow.Finished())
	fast()
	require.NoError(t, slow.Wait(deadline(t)))
	p.awaitPooledReads(pool, 0)
	require.Zero(t, p.restarts(), "a rail was lost without a device fault")
}

func TestOnePeersHistoryLeavesZeroCopyOn(t *testing.T) {
	for name, c := range map[string]struct {
		restarts int
		history  func(*testing.T, *pair, []byte)
	}{
		"huge region": {0, func(t *testing.T, p *pair, huge []byte) {
			p.awaitWrites(p.b.register(t, huge, readWrite).Key(), make([]byte, 64*kib), 1)
		}},
		"failed bind": {1, func(t *testing.T, p *pair, _ []byte) {
			defer device(1).set(t, "bind_errno", int64(syscall.EINVAL))()
			p.awaitWrites(p.b.register(t, make([]byte, mib), readWrite).Key(), make([]byte, 64*kib), 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			huge := untouched(t, 3*gib)
			p := connect(t, steady, 1)
			c.history(t, p, huge)
			pool := p.b.newPool(t, 8*mib)
			p.awaitPooledReads(pool, 0)
			require.EqualValues(t, c.restarts, p.restarts())

			registered := device(1).since("registered_bytes")
			for _, d := range []device{2, 4} {
				other := &pair{t: t, a: start(t, steady, d.rail()), b: p.b}
				var err error
				other.Endpoint, err = other.a.Connect(deadline(t), p.b.Address())
				require.NoError(t, err)
				other.awaitPooledReads(pool, d)
				require.Zero(t, other.restarts())
			}
			require.Less(t, registered(), int64(2*8*mib), "later peers share one registration of the pool")
		})
	}
}

func TestDeviceThatNeverBindsStopsCostingReconnects(t *testing.T) {
	device(1).set(t, "bind_errno", int64(syscall.EINVAL))
	p := connect(t, actors.Config{Policy: redial, Health: steady.Health}, 1)
	pool, into := p.b.newPool(t, mib), make([]byte, 64*kib)
	eventually(t, "two binds have failed", func() bool { return p.getOnce(pool, into, 0) == 0 && p.restarts() >= 2 })
	before := p.b.Snapshot().RDMA.Copied.NoWindow
	for range 20 {
		p.getOnce(pool, into, 0)
	}
	require.EqualValues(t, 2, p.restarts())
	require.Greater(t, p.b.Snapshot().RDMA.Copied.NoWindow-before, uint64(15*64*kib))
}

func TestCopiesAreCountedWithTheirReason(t *testing.T) {
	type reasons = snapshot.CopyReasons
	for name, c := range map[string]struct {
		checksums bool
		setting   string
		value     int64
		size      int
		reason    func(reasons) uint64
		puts      bool // the reason makes the peer copy its puts too
	}{
		"small":       {size: 12 * kib, reason: func(r reasons) uint64 { return r.Small }},
		"checksums":   {checksums: true, reason: func(r reasons) uint64 { return r.Checksums }},
		"registering": {setting: "reg_mr.delay_us", value: forever, puts: true, reason: func(r reasons) uint64 { return r.Registering }},
		"no memory":   {setting: "reg_mr.errno", value: int64(syscall.ENOMEM), puts: true, reason: func(r reasons) uint64 { return r.RegistrationFailed }},
		"no window":   {setting: "alloc_mw.errno", value: int64(syscall.ENOMEM), puts: true, reason: func(r reasons) uint64 { return r.NoWindow }},
		"unsupported": {setting: "alloc_mw.errno", value: int64(syscall.EOPNOTSUPP), puts: true, reason: func(r reasons) uint64 { return r.Unsupported }},
	} {
		t.Run(name, func(t *testing.T) {
			p := connect(t, actors.Config{Health: steady.Health, Checksums: c.checksums}, 1)
			if c.setting != "" {
				device(1).set(t, c.setting, c.value)
			}
			pool, local := p.b.newPool(t, mib), make([]byte, cmp.Or(c.size, 64*kib))
			eventually(t, "a whole get is counted", func() bool {
				before := p.b.Snapshot().RDMA
				p.getOnce(pool, local, 0)
				after := p.b.Snapshot().RDMA
				return c.reason(after.Copied)-c.reason(before.Copied) == uint64(len(local)) && after.CopiedBytes-before.CopiedBytes == uint64(len(local))
			})
			_, key := lease(t, pool, len(local))
			require.NoError(t, p.Put(deadline(t), key, 0, local))
			if c.puts {
				require.Positive(t, c.reason(p.b.Snapshot().RDMA.KeysRefused))
				return
			}
			p.awaitWrites(key, local, 1)
			require.Positive(t, p.a.Snapshot().RDMA.Copied.Unregistered)
		})
	}
}
