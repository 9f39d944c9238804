package actors_test

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

const smallWindow = 1 << 20

// twoNodes runs a test in virtual time, on two connected nodes with small windows.
func twoNodes(t *testing.T, change func(*actors.Config), test func(t *testing.T, a, b *actorstest.Node)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) {
			c.Window, c.MaxMessage = smallWindow, 700<<10
			if change != nil {
				change(c)
			}
		}))
		_, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
		require.NoError(t, err)
		test(t, c.Node(0), c.Node(1))
	})
}

func onBytes(f func(actor.Context, []byte)) actor.ReceiveFunc {
	return func(ctx actor.Context) {
		if b, ok := ctx.Message().([]byte); ok {
			f(ctx, b)
		}
	}
}

// serving spawns an actor, and returns a PID that another node can use.
func serving(n *actorstest.Node, f func(actor.Context, []byte), opts ...actor.PropsOption) *actor.PID {
	return n.PID(n.System.Root.Spawn(actor.PropsFromFunc(onBytes(f), opts...)).Id)
}

func respond(ctx actor.Context, b []byte) { ctx.Respond(b) }

func stuck(t *testing.T) func(actor.Context, []byte) {
	return func(actor.Context, []byte) { <-t.Context().Done() }
}

func sendWithin(limit time.Duration, from *actorstest.Node, to *actor.PID, size int) error {
	ctx, done := context.WithTimeout(context.Background(), limit)
	defer done()
	return from.Send(ctx, to, make([]byte, size))
}

// saturate returns how many bytes a target takes before its sender has to wait.
func saturate(from *actorstest.Node, to *actor.PID) (taken int) {
	for taken < 4*smallWindow && sendWithin(time.Second, from, to, 16<<10) == nil {
		taken += 16 << 10
	}
	return taken
}

func causes(n *actorstest.Node) <-chan error {
	all := make(chan error, 4096)
	n.System.EventStream.Subscribe(func(e any) {
		if u, ok := e.(*actors.MessageUndelivered); ok {
			all <- u.Cause
		}
	})
	return all
}

func TestWaitCycles(t *testing.T) {
	const requests = 500
	for name, change := range map[string]func(*actors.Config){
		"default":      nil,
		"small budget": func(c *actors.Config) { c.MaxOverflow, c.SendWait = smallWindow, 5*time.Second },
	} {
		t.Run(name, func(t *testing.T) {
			twoNodes(t, change, func(t *testing.T, a, b *actorstest.Node) {
				var replies atomic.Int64
				worker, lostA, lostB, sent := serving(b, respond), causes(a), causes(b), make(chan time.Duration, 1)
				a.System.Root.Send(serving(a, func(ctx actor.Context, m []byte) {
					if len(m) > 0 {
						replies.Add(1)
						return
					}
					began := time.Now()
					for range requests {
						ctx.Request(worker, make([]byte, 16<<10))
					}
					sent <- time.Since(began)
				}), []byte{})
				took := <-sent
				time.Sleep(time.Second)
				require.Equal(t, requests, int(replies.Load())+len(lostA)+len(lostB))
				require.Zero(t, a.Overflow()+b.Overflow())
				if name != "small budget" {
					require.EqualValues(t, requests, replies.Load())
					require.Less(t, took, time.Second)
					return
				}
				require.Less(t, took, 6*time.Second, "only the first failure waits")
				require.Positive(t, len(lostA)+len(lostB))
				for _, lost := range []<-chan error{lostA, lostB} {
					for range len(lost) {
						require.ErrorIs(t, <-lost, actors.ErrOverflow)
					}
				}
			})
		})
	}
}

func TestFlushAndShutdownCoverOverflow(t *testing.T) {
	for _, flush := range []bool{true, false} {
		twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
			var got atomic.Int64
			wake := time.Now().Add(3 * time.Second)
			late := serving(b, func(actor.Context, []byte) { time.Sleep(time.Until(wake)); got.Add(1) })
			relay := serving(a, func(ctx actor.Context, m []byte) { ctx.Send(late, m) })
			for range 200 { // a pipeline that returns to its first node counts as a wait cycle
				b.System.Root.Send(relay, make([]byte, 16<<10))
			}
			time.Sleep(time.Second)
			require.Positive(t, a.Overflow())
			e, err := a.Connect(t.Context(), b.Address())
			require.NoError(t, err)
			if flush {
				require.NoError(t, e.Flush(t.Context()))
			} else {
				require.NoError(t, a.Shutdown(t.Context()))
			}
			synctest.Wait()
			require.EqualValues(t, 200, got.Load())
		})
	}
}

// Small messages to many other actors do not starve a large one.
func TestALargeMessageGetsItsTurnAmongActors(t *testing.T) {
	twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
		ctx, stop := context.WithCancel(t.Context())
		var rivals sync.WaitGroup
		for range 100 {
			to := serving(b, func(actor.Context, []byte) { time.Sleep(15 * time.Millisecond) })
			rivals.Go(func() {
				for ctx.Err() == nil {
					_ = a.Send(ctx, to, make([]byte, 6<<10))
				}
			})
		}
		time.Sleep(100 * time.Millisecond)
		err := sendWithin(time.Second, a, serving(b, func(actor.Context, []byte) {}), 700<<10)
		stop()
		rivals.Wait()
		require.NoError(t, err)
	})
}

// A large message that waits for a stuck actor's credit does not stop the others.
func TestAMessageThatCannotFitStopsNoOne(t *testing.T) {
	twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
		saturate(a, serving(b, stuck(t)))
		large := make(chan error, 1)
		go func() { large <- sendWithin(time.Minute, a, b.PID("other"), 700<<10) }()
		synctest.Wait()
		require.Equal(t, 4*smallWindow, saturate(a, serving(b, func(actor.Context, []byte) {})))
		require.ErrorIs(t, <-large, rma.ErrWindowFull)
	})
}

func TestLocalSendersDoNotStarveRemoteOnes(t *testing.T) {
	for _, box := range []actor.MailboxProducer{actor.Unbounded(), actor.Bounded(256), actors.Mailbox()} {
		twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
			busy := serving(b, func(ctx actor.Context, m []byte) {
				time.Sleep(time.Millisecond)
				if len(m) == 0 {
					ctx.Send(ctx.Self(), m)
				}
			}, actor.WithMailbox(box))
			for range 100 {
				b.System.Root.Send(b.PID(busy.Id), []byte{})
			}
			require.Equal(t, 4*smallWindow, saturate(a, busy))
		})
	}
}

func TestOtherProcessesSlowTheirSendersOnly(t *testing.T) {
	for name, target := range map[string]func(t *testing.T, b *actorstest.Node) string{
		"nested routers": func(t *testing.T, b *actorstest.Node) string {
			pool := b.System.Root.Spawn(router.NewRoundRobinPool(2, actor.WithFunc(onBytes(stuck(t)))))
			return b.System.Root.Spawn(router.NewRandomGroup(pool)).Id
		},
		"event stream": func(*testing.T, *actorstest.Node) string { return "eventstream" },
		"dead letters": func(*testing.T, *actorstest.Node) string { return "nobody" },
		"piped future": func(t *testing.T, b *actorstest.Node) string {
			f := actor.NewFuture(b.System, time.Hour)
			f.PipeTo(serving(b, stuck(t), actor.WithDispatcher(actor.NewSynchronizedDispatcher(1))))
			return f.PID().Id
		},
	} {
		t.Run(name, func(t *testing.T) {
			twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
				b.System.EventStream.Subscribe(func(e any) {
					switch e.(type) {
					case []byte, *actor.DeadLetterEvent:
						<-t.Context().Done()
					}
				})
				if to := b.PID(target(t, b)); name == "piped future" {
					a.System.Root.Send(to, []byte{1})
				} else {
					require.InDelta(t, smallWindow/2, saturate(a, to), 32<<10)
				}
				for range 16 { // some on each rail
					require.NoError(t, a.System.Root.RequestFuture(serving(b, respond), []byte{1}, time.Millisecond).Wait())
				}
			})
		})
	}
}

func TestADroppingMailboxGetsTheLatest(t *testing.T) {
	twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
		var last, got, dropped atomic.Int64
		b.System.EventStream.Subscribe(func(e any) {
			if _, ok := e.(*actor.DeadLetterEvent); ok {
				dropped.Add(1)
			}
		})
		to := serving(b, func(_ actor.Context, m []byte) {
			time.Sleep(time.Second)
			last.Store(int64(len(m)))
			got.Add(1)
		}, actor.WithMailbox(actor.BoundedDropping(4)))
		for i := range 200 {
			require.NoError(t, sendWithin(100*time.Millisecond, a, to, 16000+i))
		}
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 16199, last.Load())
		require.EqualValues(t, 200, got.Load()+dropped.Load())
	})
}

// Neither a target, a sender nor a watcher stays in memory after it has stopped.
func TestStoppedActorsAreCollected(t *testing.T) {
	twoNodes(t, nil, func(t *testing.T, a, b *actorstest.Node) {
		var states []weak.Pointer[[64]byte]
		for range 20 {
			state, other := new([64]byte), serving(a, func(actor.Context, []byte) {})
			states = append(states, weak.Make(state))
			a.System.Root.Send(serving(b, func(ctx actor.Context, m []byte) {
				state[0]++
				ctx.Watch(other)
				ctx.Request(other, m)
				ctx.Stop(ctx.Self())
			}), make([]byte, 20<<10))
		}
		time.Sleep(time.Second)
		runtime.GC()
		for _, state := range states {
			require.Nil(t, state.Value())
		}
	})
}
