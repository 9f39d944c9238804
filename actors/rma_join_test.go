package actors_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// scattered leases twice count buffers, and returns half of them in random order, and the others.
func scattered(t *testing.T, pool *actors.Pool, count, size int) (blocks, others []*actors.Buffer) {
	t.Helper()
	all := make([]*actors.Buffer, 2*count)
	for i := range all {
		all[i] = lease(t, pool, size)
	}
	rand.New(rand.NewPCG(testenv.Seed(t), 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:count], all[count:]
}

func join(t *testing.T, pool *actors.Pool, blocks []*actors.Buffer, rights rma.Rights, opts ...actors.LeaseOption) (rma.Ref, func() error) {
	t.Helper()
	ref, release, err := pool.Join(blocks, rights, opts...)
	require.NoError(t, err)
	return ref, release
}

func contents(blocks []*actors.Buffer) (all []byte) {
	for _, b := range blocks {
		all = append(all, b.Bytes()...)
	}
	return all
}

func noise(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(b)
	return b
}

func TestOneOperationFillsJoinedBuffers(t *testing.T) {
	for _, size := range []int{1, 100, 4096, 70_001, 1 << 20} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
				pool := newPool(t, owner, 16<<20)
				blocks, others := scattered(t, pool, 7, size)
				ref, _ := join(t, pool, blocks, readWrite)
				want, seen := noise(7*size), make(chan []byte, 2)
				notified := serving(owner, func(actor.Context, []byte) { seen <- contents(blocks) })
				var pieces []rma.Piece
				for i := range 7 {
					pieces = append(pieces, rma.Piece{Offset: uint64(i * size), Data: want[i*size:][:size]})
				}
				require.NoError(t, caller.PutV(t.Context(), ref, pieces, rma.Notify(copyOf(notified), []byte{})))
				require.True(t, bytes.Equal(want, <-seen), "the notification follows all bytes")

				inner, err := ref.Slice(size/2+1, 5*size) // it crosses the ends of buffers
				require.NoError(t, err)
				require.NoError(t, caller.Put(t.Context(), inner, 0, noise(5*size)))
				copy(want[size/2+1:], noise(5*size))
				require.True(t, bytes.Equal(want, contents(blocks)))
				got := make([]byte, 7*size)
				require.NoError(t, caller.Get(t.Context(), ref, 0, got))
				require.True(t, bytes.Equal(want, got))

				require.NoError(t, caller.Put(t.Context(), ref, uint64(7*size), nil))
				require.ErrorIs(t, caller.Put(t.Context(), ref, 1, want), rma.ErrBounds)
				require.True(t, allZero(contents(others)))
				require.Empty(t, seen)
			})
		})
	}
}

func TestKeyOfJoinedBuffersWorksWithEveryPutAndGet(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size, offset = 1000, 999
		ctx, pool := t.Context(), newPool(t, c.Node(1), 1<<20)
		blocks, others := scattered(t, pool, 20, size)
		ref, _ := join(t, pool, blocks, readWrite)
		fields, err := ref.Fields()
		require.NoError(t, err)
		e, err := c.Node(0).Connect(ctx, fields.Node)
		require.NoError(t, err)
		ask := func(message any) error {
			done, err := c.Node(0).System.Root.RequestFuture(e.PID(), message, time.Minute).Result()
			require.NoError(t, err)
			return done.(*rma.Done).Err
		}
		key := fields.Key
		for i, putAndGet := range []func(from, to []byte) error{
			func(from, to []byte) error {
				return errors.Join(e.Put(ctx, key, offset, from), e.Get(ctx, key, offset, to))
			},
			func(from, to []byte) error {
				put, get := e.StartPut(key, offset, from), e.StartGet(key, offset, to, rma.Fence())
				return errors.Join(put.Wait(ctx), get.Wait(ctx))
			},
			func(from, to []byte) error {
				return errors.Join(ask(&rma.Put{Key: key, Offset: offset, Data: from}), ask(&rma.Get{Key: key, Offset: offset, Dst: to}))
			},
		} {
			for _, n := range []int{2 + i, 18*size + i} {
				want, got := noise(n), make([]byte, n)
				require.NoError(t, putAndGet(want, got))
				require.Equal(t, want, got)
				require.Equal(t, want, contents(blocks)[offset:][:n])
			}
			require.ErrorIs(t, putAndGet(noise(20*size), noise(20*size)), rma.ErrBounds)
		}
		require.True(t, allZero(contents(others)))
	})
}

func TestJoinedBuffersTradePlacesLocally(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size = 4096
		n := c.Node(0)
		pool := newPool(t, n, 1<<20)
		blocks, _ := scattered(t, pool, 16, size)
		ref, _ := join(t, pool, blocks, readWrite)
		want := noise(16 * size)
		require.NoError(t, n.Put(t.Context(), ref, 0, want))
		var rotation []rma.Piece
		for i, b := range blocks {
			rotation = append(rotation, rma.Piece{Offset: uint64((i + 1) % 16 * size), Data: b.Bytes()})
		}
		require.NoError(t, n.PutV(t.Context(), ref, rotation))
		require.True(t, bytes.Equal(append(want[15*size:], want[:15*size]...), contents(blocks)))
		require.NoError(t, n.GetV(t.Context(), ref, rotation))
		require.True(t, bytes.Equal(want, contents(blocks)))
	})
}

// withoutLayout returns a joined Ref without the layout of its blocks.
func withoutLayout(t *testing.T, ref rma.Ref) rma.Ref {
	f, err := ref.Fields()
	require.NoError(t, err)
	f.Key = rma.NewKey(rma.KeyConfig{Region: f.Key.Region(), Token: f.Key.Token(), Len: f.Key.Len(), Rights: f.Key.Rights()})
	return f.Ref()
}

func TestRangeAcrossJoinedBuffersIsRefusedWithoutTheLayout(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		pool := newPool(t, owner, 1<<20)
		blocks, others := scattered(t, pool, 2, 8192)
		ref, _ := join(t, pool, blocks, readWrite)
		ref = withoutLayout(t, ref)
		notified, notices := received[[]byte](owner)
		for _, size := range []int{2, 8000} {
			require.ErrorIs(t, caller.Put(t.Context(), ref, 8191, noise(size), rma.Notify(copyOf(notified), []byte{})), rma.ErrFault)
			require.ErrorIs(t, caller.Put(t.Context(), ref, 8191, noise(size)), rma.ErrFault)
			require.ErrorIs(t, caller.Get(t.Context(), ref, 8191, noise(size)), rma.ErrFault)
		}
		require.True(t, allZero(contents(append(others, blocks...))))
		want := noise(2 * 8192)
		require.NoError(t, caller.PutV(t.Context(), ref, []rma.Piece{{Data: want[:8192]}, {Offset: 8192, Data: want[8192:]}}))
		require.True(t, bytes.Equal(want, contents(blocks)))
		require.Empty(t, notices)
	})
}

func TestNothingLandsAfterAPutAcrossJoinedBuffersIsRefused(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		pool := newPool(t, c.Node(1), 32<<20)
		blocks, _ := scattered(t, pool, 2, 4<<20)
		ref, _ := join(t, pool, blocks, readWrite)
		require.ErrorIs(t, c.Node(0).Put(t.Context(), withoutLayout(t, ref), 4<<20-1, noise(4<<20)), rma.ErrFault)
		atEnd := contents(blocks)
		time.Sleep(5 * time.Second)
		require.True(t, bytes.Equal(atEnd, contents(blocks)))
	})
}

func TestJoinEndsAsAWhole(t *testing.T) {
	type scene struct {
		cancel  func()
		release func() error
		block   *actors.Buffer
		stop    func() error
	}
	for name, end := range map[string]func(scene) error{
		"release":            func(s scene) error { return s.release() },
		"one buffer ends":    func(s scene) error { return s.block.Release() },
		"one buffer sealed":  func(s scene) error { return s.block.Seal() },
		"one buffer expires": func(s scene) error { return s.block.Keep(actors.ExpiresAfter(0)) },
		"its owner stops":    func(s scene) error { return s.stop() },
		"the put's cancel":   func(s scene) error { s.cancel(); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				const size = 1 << 20
				pool := newPool(t, c.Node(1), 16*size)
				blocks, _ := scattered(t, pool, 8, size)
				owner, notices := received[[]byte](c.Node(1))
				ref, release := join(t, pool, blocks, readWrite, actors.OwnedBy(owner))
				memory := func() (all [][]byte) {
					for _, b := range blocks {
						all = append(all, b.Bytes())
					}
					return all
				}()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				result := make(chan error)
				go func() { result <- c.Node(0).Put(ctx, ref, 0, noise(8*size), rma.Notify(copyOf(owner), []byte{})) }()
				time.Sleep(150 * time.Millisecond)
				require.NoError(t, end(scene{cancel, release, blocks[3], func() error { return c.Node(1).System.Root.StopFuture(owner).Wait() }}))
				want := rma.ErrRevoked
				if ctx.Err() != nil {
					want = rma.ErrCanceled
				}
				require.ErrorIs(t, <-result, want)
				atEnd := bytes.Join(memory, nil)
				require.False(t, allZero(atEnd[:size]), "the put had begun")
				require.True(t, allZero(atEnd[7*size:]))
				time.Sleep(5 * time.Second)
				require.True(t, bytes.Equal(atEnd, bytes.Join(memory, nil)))
				require.Empty(t, notices)
				require.NoError(t, c.Node(0).Put(t.Context(), blocks[0].Ref(), 0, []byte{1}), "the other buffers live on")
				require.NoError(t, release())
			})
		})
	}
}

func TestReadOnlyJoinSurvivesSeal(t *testing.T) {
	localAndRemote(t, func(t *testing.T, caller, owner *actorstest.Node) {
		pool := newPool(t, owner, 1<<20)
		blocks, _ := scattered(t, pool, 2, 100)
		ref, _ := join(t, pool, blocks, rma.RemoteRead, actors.ExpiresAfter(time.Minute))
		require.NoError(t, blocks[0].Seal())
		require.NoError(t, caller.Get(t.Context(), ref, 0, make([]byte, 200)))
		require.ErrorIs(t, caller.Put(t.Context(), ref, 0, []byte{1}), rma.ErrRights)
		time.Sleep(time.Minute + time.Second)
		require.ErrorIs(t, caller.Get(t.Context(), ref, 0, make([]byte, 200)), rma.ErrRevoked)
	})
}

func TestJoinRefusesUnfitBuffers(t *testing.T) {
	onNodes(t, 1, func(c *actors.Config) { c.MaxRegions = 6 }, func(t *testing.T, c *actorstest.Cluster) {
		pool := newPool(t, c.Node(0), 1<<20)
		ended := lease(t, pool, 100)
		require.NoError(t, ended.Release())
		good, sealed := lease(t, pool, 100), lease(t, pool, 100)
		require.NoError(t, sealed.Seal())
		foreign, larger := lease(t, newPool(t, c.Node(0), 100), 100), lease(t, pool, 101)
		for range 3 { // a refused join keeps no region
			for bad, want := range map[*actors.Buffer]error{
				ended: actors.ErrReleased, good: rma.ErrOverlap, sealed: rma.ErrRights, larger: rma.ErrBounds,
				foreign: actors.ErrNotAllocated, nil: actors.ErrNotAllocated,
			} {
				_, _, err := pool.Join([]*actors.Buffer{good, bad}, readWrite)
				require.ErrorIs(t, err, want)
			}
		}
		_, _, err := pool.Join(nil, readWrite)
		require.ErrorIs(t, err, rma.ErrEmptyRegion)
		_, _, err = pool.Join([]*actors.Buffer{good, sealed}, 0)
		require.ErrorIs(t, err, rma.ErrNoRights)
	})
}
