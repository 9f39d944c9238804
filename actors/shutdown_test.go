package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// Whoever calls Shutdown, spawned actors first answer what is in their mailboxes.
func TestShutdownFromAnyCaller(t *testing.T) {
	for _, caller := range []string{"goroutine", "local actor", "spawned actor", "subscriber"} {
		t.Run(caller, func(t *testing.T) {
			var quit atomic.Pointer[func()]
			work := func(ctx actor.Context, m []byte) {
				if len(m) == 0 {
					(*quit.Load())()
					return
				}
				time.Sleep(200 * time.Millisecond)
				ctx.Respond(m)
			}
			twoNodes(t, func(c *actors.Config) {
				c.Kinds = map[string]*actor.Props{"worker": actor.PropsFromFunc(onBytes(work), actor.WithMailbox(actor.Bounded(2)))}
				c.EndOnRefusal = true
			}, func(t *testing.T, a, b *actorstest.Node) {
				result := make(chan error, 1)
				shutdown := func() { result <- b.Shutdown(context.Background()) }
				quit.Store(&shutdown)
				spawn := func() *actor.PID {
					pid, err := a.Spawn(t.Context(), b.Address(), "worker")
					require.NoError(t, err)
					return pid
				}
				var replies atomic.Int64
				worker, client := spawn(), serving(a, func(actor.Context, []byte) { replies.Add(1) })
				for range 10 {
					a.System.Root.RequestWithCustomSender(worker, []byte{1}, client)
				}
				time.Sleep(10 * time.Millisecond)
				switch caller {
				case "goroutine":
					b.System.EventStream.Subscribe(func(e any) {
						if _, ok := e.(*remote.EndpointTerminatedEvent); ok {
							_ = b.Shutdown(context.Background()) // it must not wait for itself
						}
					})
					shutdown()
				case "local actor":
					a.System.Root.Send(serving(b, work), []byte{})
				case "spawned actor":
					a.System.Root.Send(spawn(), []byte{})
				default:
					b.System.EventStream.Subscribe(func(e any) {
						if _, ok := e.(*actors.MessageUndelivered); ok {
							shutdown()
						}
					})
					b.System.Root.Send(actor.NewPID("nowhere:1", "x"), []byte{})
				}
				select {
				case err := <-result:
					require.NoError(t, err)
				case <-time.After(5 * time.Second):
					t.Fatal("Shutdown does not return")
				}
				synctest.Wait()
				require.EqualValues(t, 10, replies.Load())
			})
		})
	}
}

func TestEndOnRefusal(t *testing.T) {
	for dialer := range 2 {
		bubble.Test(t, func(t *testing.T) {
			c := actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) { c.EndOnRefusal = true }))
			_, err := c.Node(dialer).Connect(t.Context(), c.Address(1-dialer, 0))
			require.NoError(t, err)
			a, watched, told := c.Node(0), serving(c.Node(1), respond), make(chan struct{}, 1)
			a.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
				switch ctx.Message().(type) {
				case *actor.Started:
					ctx.Watch(watched)
				case *actor.Terminated:
					told <- struct{}{}
				}
			}))
			c.Cut(1, 0)
			c.Cut(1, 1)
			time.Sleep(10 * time.Second)
			c.Heal()
			time.Sleep(5 * time.Second)
			require.Empty(t, told, "an unreachable peer has not refused")
			c.Kill(1)
			time.Sleep(900 * time.Millisecond)
			require.Len(t, told, 1)
			lost := causes(a)
			require.ErrorIs(t, a.System.Root.RequestFuture(watched, []byte{1}, time.Second).Wait(), actor.ErrDeadLetter)
			require.ErrorIs(t, <-lost, rma.ErrNoRoute)
		})
	}
}

func TestMaxMessageIsTheReceiversBeforeConnecting(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 4, actorstest.Configure(func(i int, c *actors.Config) { c.MaxMessage = 1 << (18 + i) }))
		a := c.Node(0)
		require.ErrorIs(t, sendWithin(time.Second, a, serving(c.Node(1), respond), 1<<20), rma.ErrTooLarge)
		require.NoError(t, sendWithin(time.Second, a, serving(c.Node(2), respond), 1<<20))
		short := serving(c.Node(3), func(ctx actor.Context, m []byte) { ctx.Respond(m[:1]) })
		require.NoError(t, a.System.Root.RequestFuture(short, make([]byte, 1<<20), time.Second).Wait())
		lost := causes(c.Node(3))
		c.Node(3).System.Root.Send(serving(c.Node(1), respond), make([]byte, 1<<20))
		require.ErrorIs(t, <-lost, rma.ErrTooLarge)
	})
}
