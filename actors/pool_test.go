package actors_test

import (
	"bytes"
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/base/mem"
	"railyard/rma"
)

const readWrite = rma.RemoteRead | rma.RemoteWrite

func newPool(t *testing.T, n *actorstest.Node, limit int) *actors.Pool {
	t.Helper()
	pool, err := n.NewPool(actors.PoolConfig{Limit: limit})
	require.NoError(t, err)
	return pool
}

func lease(t *testing.T, pool *actors.Pool, size int, opts ...actors.LeaseOption) *actors.Buffer {
	t.Helper()
	buf, err := pool.Lease(t.Context(), size, readWrite, opts...)
	require.NoError(t, err)
	return buf
}

func allZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

func TestLatePutMissesTheNextUser(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size = 4 << 20
		pool := newPool(t, c.Node(1), size)
		first, result := lease(t, pool, size), make(chan error)
		go func() { result <- c.Node(0).Put(t.Context(), first.Ref(), 0, bytes.Repeat([]byte{1}, size)) }()
		time.Sleep(100 * time.Millisecond)
		require.NoError(t, first.Release())
		second := lease(t, pool, size)
		require.ErrorIs(t, <-result, rma.ErrRevoked)
		require.True(t, allZero(second.Bytes()))
		require.Empty(t, first.Bytes())
		require.NoError(t, first.Release())
		require.Equal(t, 1, pool.Stats().Buffers, "a repeated Release frees nothing")
	})
}

func TestRecycledBytesAreClearedUnlessAsked(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		for _, noClear := range []bool{false, true} {
			pool, err := c.Node(0).NewPool(actors.PoolConfig{Limit: 1 << 20, NoClear: noClear})
			require.NoError(t, err)
			for i, size := range []int{100_000, 10, 300_000, 1 << 20} {
				buf := lease(t, pool, size)
				require.Equal(t, i == 0 || !noClear, allZero(buf.Bytes()), "%d bytes", size)
				require.Equal(t, size, cap(buf.Bytes()))
				copy(buf.Bytes(), bytes.Repeat([]byte{1}, size))
				require.NoError(t, buf.Release())
			}
		}
	})
}

func TestLeasesWaitInTurn(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		page := os.Getpagesize()
		pool := newPool(t, c.Node(0), 4*page)
		held, results := lease(t, pool, 1), make(chan int, 3)
		waitFor := func(ctx context.Context, size int) {
			go func() {
				buf, err := pool.Lease(ctx, size, readWrite)
				if err != nil {
					size = -size
				}
				if results <- size; err == nil {
					_ = buf.Release()
				}
			}()
			synctest.Wait()
		}
		waitFor(t.Context(), 4*page)
		waitFor(t.Context(), 1)
		require.Equal(t, actors.PoolStats{Limit: 4 * page, Used: page, Buffers: 1, Waiting: 2}, pool.Stats())
		require.NoError(t, held.Release())
		require.Equal(t, []int{4 * page, 1}, []int{<-results, <-results})

		synctest.Wait()
		lease(t, pool, 1)
		waitFor(within(t, time.Second), 4*page)
		waitFor(t.Context(), 1)
		require.ElementsMatch(t, []int{-4 * page, 1}, []int{<-results, <-results}, "a waiter that gives up lets the next one go")
	})
}

func TestBadLeasesFailAtOnce(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, ctx := c.Node(0), t.Context()
		require.ErrorIs(t, errorOf(n.NewPool(actors.PoolConfig{})), actors.ErrAlloc)
		pool := newPool(t, n, 1<<20)
		whole := lease(t, pool, 1<<20)
		future := actor.NewFuture(n.System, time.Second)
		require.ErrorIs(t, errorOf(pool.Lease(ctx, 0, readWrite)), rma.ErrEmptyRegion)
		require.ErrorIs(t, errorOf(pool.Lease(ctx, 1<<20+1, readWrite)), rma.ErrTooLarge)
		require.ErrorIs(t, errorOf(pool.Lease(ctx, 1, 0)), rma.ErrNoRights)
		require.ErrorIs(t, errorOf(pool.Lease(ctx, 1, readWrite, actors.OwnedBy(nil))), actors.ErrNoTarget)
		require.ErrorIs(t, errorOf(pool.Lease(ctx, 1, readWrite, actors.OwnedBy(future.PID()))), actors.ErrNoTarget)
		require.ErrorIs(t, n.Free(whole.Bytes()), actors.ErrNotAllocated)
		err := errorOf(pool.Lease(within(t, time.Second), 1, readWrite))
		require.ErrorIs(t, err, rma.ErrLimit)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "PoolConfig.Limit")
	})
}

func TestSealStopsPutsAndAllowsGets(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		buf, err := newPool(t, owner, 1).Lease(t.Context(), 2, rma.RemoteWrite)
		require.NoError(t, err)
		writable, got := buf.Ref(), make([]byte, 2)
		require.NoError(t, caller.Put(t.Context(), writable, 0, []byte("ok")))
		require.NoError(t, buf.Seal())
		sealed := buf.Ref()
		require.NoError(t, buf.Seal())
		require.ErrorIs(t, caller.Put(t.Context(), writable, 0, got), rma.ErrRevoked)
		require.ErrorIs(t, caller.Put(t.Context(), sealed, 0, got), rma.ErrRights)
		require.NoError(t, caller.Get(t.Context(), sealed, 0, got))
		require.Equal(t, "ok", string(got))
		require.NoError(t, buf.Release())
		require.ErrorIs(t, caller.Get(t.Context(), sealed, 0, got), rma.ErrRevoked)
	})
}

func TestBufferEndsWithItsOwner(t *testing.T) {
	stop := func(c *actorstest.Cluster, node int, owner *actor.PID) { c.Node(node).System.Root.Stop(owner) }
	crash := func(c *actorstest.Cluster, node int, owner *actor.PID) {
		c.Node(node).System.Root.Send(owner, []byte{1})
	}
	for name, tc := range map[string]struct {
		node int
		end  func(c *actorstest.Cluster, node int, owner *actor.PID)
	}{
		"local stop":    {0, stop},
		"local restart": {0, crash},
		"remote stop":   {1, stop},
		"node lost":     {1, func(c *actorstest.Cluster, node int, _ *actor.PID) { c.Kill(node) }},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				pool := newPool(t, c.Node(0), 1<<20)
				owner := serving(c.Node(tc.node), func(actor.Context, []byte) { panic("on request") })
				owned, kept := lease(t, pool, 1, actors.OwnedBy(owner)), lease(t, pool, 1, actors.OwnedBy(owner))
				require.NoError(t, kept.Keep())
				time.Sleep(time.Minute)
				require.NoError(t, owned.Err())
				tc.end(c, tc.node, owner)
				<-owned.Done()
				require.ErrorIs(t, owned.Keep(), actors.ErrReleased)
				require.ErrorIs(t, c.Node(0).Put(t.Context(), owned.Ref(), 0, []byte{1}), rma.ErrRevoked)
				require.NoError(t, kept.Err())
				require.Equal(t, 1, pool.Stats().Buffers)
				<-lease(t, pool, 1, actors.OwnedBy(actor.NewPID(owner.Address, "nobody"))).Done()
			})
		})
	}
}

func TestTimeLimitWaitsForUse(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		pool := newPool(t, c.Node(0), 1)
		buf, began := lease(t, pool, 1, actors.ExpiresAfter(time.Second)), time.Now()
		require.NoError(t, buf.Keep(actors.ExpiresAfter(time.Minute)))
		require.NoError(t, buf.Use(func([]byte) error {
			<-buf.Done()
			require.Equal(t, time.Minute, time.Since(began))
			require.ErrorIs(t, c.Node(0).Put(t.Context(), buf.Ref(), 0, []byte{1}), rma.ErrRevoked)
			require.Equal(t, 1, pool.Stats().Buffers)
			return nil
		}))
		require.Zero(t, pool.Stats().Buffers)
		require.ErrorIs(t, buf.Use(func([]byte) error { panic("called") }), actors.ErrReleased)
	})
}

func TestReleaseWaitsForAGetIntoTheBuffer(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size = 4 << 20
		e, source := exposed(t, c, size)
		pool := newPool(t, c.Node(0), size)
		buf := lease(t, pool, size)
		get := e.StartGet(source.Key(), 0, buf.Bytes())
		require.NoError(t, buf.Release())
		next := lease(t, pool, size)
		require.True(t, get.Finished())
		require.True(t, allZero(next.Bytes()))
	})
}

func TestPoolIsUnmappedAfterItsLastBuffer(t *testing.T) {
	for name, end := range map[string]func(*actorstest.Cluster, *actors.Pool){
		"Close":    func(_ *actorstest.Cluster, pool *actors.Pool) { pool.Close() },
		"Shutdown": func(c *actorstest.Cluster, _ *actors.Pool) { require.NoError(t, c.Stop(0)) },
	} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
				pool := newPool(t, c.Node(0), 1)
				buf, result := lease(t, pool, 1), make(chan error)
				go func() { result <- errorOf(pool.Lease(t.Context(), 1, readWrite)) }()
				synctest.Wait()
				end(c, pool)
				require.ErrorIs(t, <-result, actors.ErrPoolClosed)
				memory := buf.Bytes()
				require.True(t, mem.Readable(memory))
				require.NoError(t, buf.Release())
				require.False(t, mem.Readable(memory))
				pool.Close()
			})
		})
	}
}

func TestTryLeaseFailsOnlyWithoutRoom(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		page := os.Getpagesize()
		pool, began := newPool(t, c.Node(0), 3*page), time.Now()
		first, err := pool.TryLease(2*page, readWrite, actors.ExpiresAfter(time.Second))
		require.NoError(t, err)
		first.Bytes()[0] = 1
		_, err = pool.TryLease(2*page, readWrite)
		require.ErrorIs(t, err, rma.ErrLimit)
		require.NotErrorIs(t, err, context.Canceled)
		_, err = pool.TryLease(4*page, readWrite)
		require.ErrorIs(t, err, rma.ErrTooLarge)
		require.Zero(t, time.Since(began))

		whole := make(chan *actors.Buffer)
		go func() { whole <- lease(t, pool, 3*page) }()
		synctest.Wait()
		_, err = pool.TryLease(page, readWrite)
		require.ErrorIs(t, err, rma.ErrLimit, "the free page is reserved for the lease that waits")
		require.NoError(t, (<-whole).Release())

		again, err := pool.TryLease(3*page, readWrite)
		require.NoError(t, err)
		require.True(t, allZero(again.Bytes()))
		require.NoError(t, again.Release())
		pool.Close()
		_, err = pool.TryLease(page, readWrite)
		require.ErrorIs(t, err, actors.ErrPoolClosed)
	})
}
