package actorstest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
)

// wrapped is an application's mailbox around another.
type wrapped struct{ actor.Mailbox }

func TestKillRunsNothingMore(t *testing.T) {
	for name, option := range map[string]actor.PropsOption{
		"default":  actor.WithMailbox(actor.Unbounded()),
		"bounded":  actor.WithMailbox(actor.Bounded(16)),
		"batching": actor.WithMailbox(actors.Mailbox()),
		"wrapped":  actor.WithMailbox(func() actor.Mailbox { return wrapped{actor.UnboundedPriority()()} }),
	} {
		t.Run(name, func(t *testing.T) {
			var killed atomic.Bool
			var late atomic.Int64
			bubble.Test(t, func(t *testing.T) { killBusyNode(t, option, &killed, &late) })
			require.Zero(t, late.Load(), "handlers that began after Kill")
		})
	}
}

// killBusyNode kills a node whose actors are in a handler that will panic, and have messages, a continuation, a timeout and a watch pending.
func killBusyNode(t *testing.T, option actor.PropsOption, killed *atomic.Bool, late *atomic.Int64) {
	count := func() {
		if killed.Load() {
			late.Add(1)
		}
	}
	// The timeout is an idle child's, since protoactor has a data race if one expires during the handler that has set it.
	child := actor.PropsFromFunc(func(ctx actor.Context) {
		count()
		ctx.SetReceiveTimeout(1500 * time.Millisecond)
	})
	var c *actorstest.Cluster
	receive := func(ctx actor.Context) {
		count()
		if _, ok := ctx.Message().([]byte); ok {
			ctx.Watch(c.Node(0).PID("echo"))
			ctx.ReenterAfter(actor.NewFuture(ctx.ActorSystem(), time.Millisecond), func(any, error) { count() })
			ctx.Spawn(child)
			time.Sleep(2 * time.Second)
			panic("after the kill")
		}
	}
	props := actor.PropsFromFunc(receive, option)
	c = actorstest.New(t, 2, actorstest.Setup(spawnEcho), actorstest.Configure(func(_ int, c *actors.Config) {
		c.Kinds = map[string]*actor.Props{"kind": props}
	}))
	root := c.Node(1).System.Root
	spawned, err := c.Node(0).Spawn(t.Context(), c.Node(1).Address(), "kind")
	require.NoError(t, err)
	for _, pid := range []*actor.PID{spawned, root.Spawn(props), root.Spawn(router.NewBroadcastPool(2, actor.WithFunc(receive), option))} {
		for range 3 {
			require.NoError(t, c.Node(0).Send(t.Context(), c.Node(1).PID(pid.Id), []byte{1}))
		}
	}
	time.Sleep(time.Second)
	killed.Store(true)
	c.Kill(1)
	root.Send(c.Node(1).PID(spawned.Id), []byte{1})
	time.Sleep(time.Minute)
	_ = c.Stop(1)
}

func TestKilledNodeKeepsItsMemoryForRunningHandlers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 1)
		memory, err := c.Node(0).Alloc(1)
		require.NoError(t, err)
		c.Kill(0)
		synctest.Wait()
		require.NoError(t, unix.Madvise(memory, unix.MADV_NORMAL))
	})
}

func TestStopEndsActorsBeforeItFreesTheirMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 1)
		n := c.Node(0)
		memory, err := n.Alloc(1)
		require.NoError(t, err)
		var saved atomic.Bool
		saver := actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Stopped); ok {
				time.Sleep(time.Second)
				memory[0]++
				saved.Store(true)
			}
		})
		n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Stopping); ok {
				n.System.Root.Spawn(saver)
			}
		}))
		require.NoError(t, c.Stop(0))
		require.True(t, saved.Load())
		require.ErrorIs(t, n.Free(memory), actors.ErrNotAllocated)
	})
}

func TestStopReportsActorsThatDoNotEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 1)
		memory, err := c.Node(0).Alloc(1)
		require.NoError(t, err)
		c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {
			<-t.Context().Done()
			memory[0]++
		}))
		require.ErrorIs(t, c.Stop(0), context.DeadlineExceeded)
	})
}

func TestKillEndsAwaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var open, continued atomic.Int64
		await := func(c actor.Context) {
			open.Add(1)
			actors.Await(c, func(ctx context.Context) (any, error) {
				<-ctx.Done()
				return open.Add(-1), nil
			}, func(any, error) { continued.Add(1) })
		}
		c, killed := actorstest.New(t, 2), make(chan struct{})
		_, err := c.Node(0).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				await(c)
			case []byte:
				await(c)
				<-killed
				await(c)
			}
		}), "worker")
		require.NoError(t, err)
		c.Node(1).System.Root.Send(c.Node(0).PID("worker"), []byte("work"))
		time.Sleep(time.Second)
		require.EqualValues(t, 2, open.Load())

		c.Kill(0)
		synctest.Wait()
		require.Zero(t, open.Load())
		close(killed)
		synctest.Wait()
		require.Zero(t, open.Load(), "an Await that a running handler begins after Kill")
		require.Zero(t, continued.Load())
	})
}

func TestKillSilencesAnActorThatIsBeingSpawned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var handled atomic.Int64
		c, spawned := actorstest.New(t, 1), make(chan *actor.PID)
		root := c.Node(0).System.Root
		slow := actor.WithOnInit(func(actor.Context) { time.Sleep(time.Millisecond) })
		go func() {
			spawned <- root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
				if _, ok := c.Message().([]byte); ok {
					handled.Add(1)
				}
			}, slow))
		}()
		synctest.Wait()
		c.Kill(0)
		root.Send(<-spawned, []byte("work"))
		synctest.Wait()
		require.Zero(t, handled.Load())
	})
}
