package actors_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/protoactor"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// A spawned actor finds its node, serves two calls at once, and answers each to its own sender.
func TestAwaitContinuesWithTheRequestThatStartedIt(t *testing.T) {
	var backend atomic.Pointer[actor.PID]
	front := actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			actors.Await(c, func(ctx context.Context) ([]byte, error) {
				_, limited := ctx.Deadline()
				assert.True(t, limited)
				time.Sleep(time.Duration(m[0]) * time.Second)
				return actors.Ask[[]byte](ctx, actors.NodeOf(c), backend.Load(), m)
			}, func(reply []byte, err error) {
				assert.NoError(t, err)
				assert.Equal(t, m, c.Message())
				c.Respond(reply)
			})
		}
	})
	onCluster(t, 2, func(c *actors.Config) { c.Kinds = map[string]*actor.Props{"front": front} }, func(t *testing.T, c *actorstest.Cluster) {
		backend.Store(serving(c.Node(0), respond))
		to, err := c.Node(0).Spawn(t.Context(), c.Node(1).Address(), "front")
		require.NoError(t, err)
		replies := make(chan any)
		for _, seconds := range []byte{9, 1} {
			go func() {
				reply, _ := c.Node(0).Ask(within(t, time.Minute), to, []byte{seconds})
				assert.Equal(t, []byte{seconds}, reply)
				replies <- reply
			}()
			time.Sleep(time.Millisecond)
		}
		require.Equal(t, []any{[]byte{1}, []byte{9}}, []any{<-replies, <-replies})
	})
}

func TestCallEndsWithTheAwaitThatServesIt(t *testing.T) {
	for _, how := range []string{"stop", "restart", "work panics", "then panics"} {
		t.Run(how, func(t *testing.T) {
			onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
				var continued, canceled atomic.Bool
				to := serving(at, func(c actor.Context, b []byte) {
					if len(b) == 0 {
						panic("restart")
					}
					actors.Await(c, func(ctx context.Context) (int, error) {
						switch how {
						case "work panics":
							panic(how)
						case "stop", "restart":
							<-ctx.Done()
							canceled.Store(true)
						}
						return 0, nil
					}, func(int, error) {
						continued.Store(true)
						panic(how)
					})
					switch how {
					case "stop":
						c.Stop(c.Self())
					case "restart":
						c.Send(c.Self(), []byte{})
					}
				})
				began := time.Now()
				require.ErrorIs(t, errorOf(ask(within(t, time.Hour), to, marked)), rma.ErrOutcomeUnknown)
				require.Less(t, time.Since(began), time.Second)
				time.Sleep(time.Second)
				require.Equal(t, how == "then panics", continued.Load())
				require.Equal(t, how == "stop" || how == "restart", canceled.Load())
			})
		})
	}
}

func TestChildThatAwaitSpawnsEndsWithItsParent(t *testing.T) {
	for _, adopted := range []bool{true, false} {
		var alive atomic.Int64
		child := actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Started:
				alive.Add(1)
			case *actor.Stopped:
				alive.Add(-1)
			}
		})
		onCluster(t, 2, func(c *actors.Config) { c.Kinds = map[string]*actor.Props{"child": child} }, func(t *testing.T, c *actorstest.Cluster) {
			a := c.Node(0)
			parent := serving(a, func(self actor.Context, _ []byte) {
				actors.Await(self, func(ctx context.Context) (*actor.PID, error) {
					pid, err := a.SpawnLinked(ctx, self, c.Node(1).Address(), "child")
					if !adopted {
						<-ctx.Done()
					}
					return pid, err
				}, func(pid *actor.PID, err error) {
					assert.NoError(t, err)
					assert.Equal(t, []*actor.PID{pid}, self.Children())
				})
			})
			a.System.Root.Send(parent, marked)
			time.Sleep(time.Second)
			require.EqualValues(t, 1, alive.Load())
			a.System.Root.Stop(parent)
			time.Sleep(time.Second)
			require.Zero(t, alive.Load())
		})
	}
}

func TestPutOfAnEndedBufferFails(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	core, logs := observer.New(zap.WarnLevel)
	onCluster(t, 2, func(c *actors.Config) { c.Logger = zap.New(core) }, func(t *testing.T, c *actorstest.Cluster) {
		memory := make([]byte, 2)
		region, err := c.Node(1).Register(memory, rma.RemoteRead|rma.RemoteWrite)
		require.NoError(t, err)
		pool, err := c.Node(0).NewPool(actors.PoolConfig{Limit: 1})
		require.NoError(t, err)
		b, err := pool.Lease(t.Context(), 1, rma.RemoteRead, actors.ExpiresAfter(time.Minute))
		require.NoError(t, err)
		ref := c.Node(1).Ref(region)
		require.NoError(t, c.Node(1).Put(t.Context(), ref, 0, []byte{7}))
		require.NoError(t, b.GetFrom(t.Context(), ref, 0))
		require.NoError(t, b.PutTo(t.Context(), ref, 1))
		time.Sleep(time.Hour)
		require.ErrorIs(t, b.PutTo(t.Context(), ref, 0), actors.ErrReleased)
		require.ErrorIs(t, b.GetFrom(t.Context(), ref, 0), actors.ErrReleased)
		ended, n := b.Bytes(), c.Node(0)
		require.Empty(t, ended)
		synctest.Wait()
		require.Equal(t, 1, logs.FilterMessageSnippet("Buffer.Bytes returns no memory").Len())
		for _, at := range []*actorstest.Node{n, c.Node(1)} {
			to := serving(at, func(actor.Context, []byte) { t.Error("the actor has got a message") })
			notify := rma.Notify(to, marked)
			require.ErrorIs(t, at.Put(t.Context(), ref, 0, ended, notify), actors.ErrReleased)
			require.ErrorIs(t, at.PutV(t.Context(), ref, []rma.Piece{{Data: []byte{1}}, {Offset: 1, Data: ended}}), actors.ErrReleased)
			require.ErrorIs(t, at.Get(t.Context(), ref, 0, ended), actors.ErrReleased)
			require.ErrorIs(t, n.Send(t.Context(), to, ended), actors.ErrReleased)
		}
		e, err := n.Connect(t.Context(), c.Node(1).Address())
		require.NoError(t, err)
		require.ErrorIs(t, e.Put(t.Context(), region.Key(), 0, ended), actors.ErrReleased)
		_, err = c.Node(1).Listen("file")
		require.NoError(t, err)
		conn, err := n.Dial(t.Context(), c.Node(1).Address(), "file")
		require.NoError(t, err)
		_, err = conn.Write(ended)
		require.ErrorIs(t, err, actors.ErrReleased)
		require.NoError(t, region.Revoke())
		require.Equal(t, []byte{7, 7}, memory)
	})
}

func TestRequestOfARemoteFutureEndsWithItsActor(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		to := serving(c.Node(1), func(ctx actor.Context, _ []byte) {
			time.Sleep(time.Second)
			ctx.Stop(ctx.Self())
			panic("as requested")
		})
		root, began := c.Node(0).System.Root, time.Now()
		running, queued := root.RequestFuture(to, marked, time.Hour), root.RequestFuture(to, marked, time.Hour)
		require.ErrorIs(t, running.Wait(), rma.ErrOutcomeUnknown)
		require.ErrorIs(t, queued.Wait(), actor.ErrDeadLetter)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestWaitForTheFirstConnectionDoesNotExtendADeadline(t *testing.T) {
	onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		to := serving(c.Node(1), func(ctx actor.Context, _ []byte) {
			deadline, _ := actors.Deadline(ctx)
			ctx.Respond([]byte(deadline.Format(time.RFC3339Nano)))
		})
		c.Partition(1)
		time.AfterFunc(shortOutage/2, c.Heal)
		want := time.Now().Add(time.Minute)
		reply, err := asyncAsker(c.Node(0))(within(t, time.Minute), to, marked)
		require.NoError(t, err)
		seen, err := time.Parse(time.RFC3339Nano, string(reply.([]byte)))
		require.NoError(t, err)
		require.WithinRange(t, seen, want, want.Add(2*linkDelay))
	})
}

// The reply does not need the gateway, so a call goes on while its own node still reaches the worker.
func TestForwardedCallOutlivesAnOutageOfTheGateway(t *testing.T) {
	onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
		worker := serving(c.Node(2), func(ctx actor.Context, b []byte) { time.Sleep(10 * shortOutage); ctx.Respond(b) })
		gateway := serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Forward(worker) })
		time.AfterFunc(time.Second, func() { c.Partition(1) })
		time.AfterFunc(3*shortOutage, c.Heal)
		require.NoError(t, errorOf(c.Node(0).Ask(within(t, time.Hour), gateway, marked)))
	})
}

func TestStartChecksEveryPrivateFieldOfProtoactor(t *testing.T) {
	require.Subset(t, protoactor.Fields(), []string{"actor.actorContext.state", "router.process.stopping", "router.poolRouterActor.wg"})
	system := actors.NewSystem()
	for _, field := range protoactor.Fields() {
		undo := protoactor.SimulateRename(field)
		_, err := actors.Start(system, actors.Config{Insecure: true})
		undo()
		require.ErrorIs(t, err, actors.ErrProtoactor, field)
	}
}

// Hooks are attached while the actor and its timer send. Under the race detector, that must not look like the application's race.
func TestFirstCallToABusyActorLosesNoMessage(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		const each = 200
		a := c.Node(0)
		for range 20 {
			sink, got := received[int](a)
			send := func(c actor.Context) {
				for i := range each {
					c.Send(sink, i)
					runtime.Gosched()
				}
			}
			to := a.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
				switch c.Message().(type) {
				case *actor.Started:
					go send(c)
					send(c)
				case []byte:
					c.Respond(nil)
				}
			}))
			runtime.Gosched()
			require.NoError(t, errorOf(a.Ask(t.Context(), to, marked)))
			synctest.Wait()
			require.Len(t, got, 2*each)
		}
	})
}

// This is the guide's pattern for work that outlasts its call.
func TestAMessageToItselfFreesAnAwaitFromTheDeadline(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		chained, own := make(chan error, 1), make(chan error, 1)
		work := func(c actor.Context, result chan<- error) {
			actors.Await(c, workFor(time.Millisecond), func(any, error) {
				actors.Await(c, workFor(time.Minute), func(_ any, err error) { result <- err })
			})
		}
		queue := c.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case []byte:
				c.Send(c.Self(), "job")
				c.Respond(nil)
				work(c, chained)
			case string:
				work(c, own)
			}
		}))
		require.NoError(t, errorOf(c.Node(0).Ask(within(t, time.Second), c.Node(1).PID(queue.Id), marked)))
		require.ErrorIs(t, <-chained, context.DeadlineExceeded)
		require.NoError(t, <-own)
	})
}

// This is the guide's pattern for an actor that may be flooded.
func TestWaitingForASlotSlowsTheSendersOfAnActorThatAwaits(t *testing.T) {
	const budget, size = 16 << 20, 128 << 10
	limits := func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = 2<<20, 2*size, budget }
	onCluster(t, 2, limits, func(t *testing.T, c *actorstest.Cluster) {
		var written atomic.Int32
		slots, disk := make(chan struct{}, 8), make(chan struct{})
		store := serving(c.Node(1), func(c actor.Context, _ []byte) {
			slots <- struct{}{}
			actors.Await(c, func(ctx context.Context) (int, error) {
				defer func() { <-slots }()
				return until(disk)(ctx)
			}, func(int, error) { written.Add(1) })
		})
		sent := 0
		for sent*size < budget && c.Node(0).Send(within(t, time.Second), store, make([]byte, size)) == nil {
			sent++
		}
		close(disk)
		require.Less(t, sent*size, budget/2)
		time.Sleep(time.Second)
		require.EqualValues(t, sent, written.Load())
	})
}
