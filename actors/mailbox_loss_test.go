package actors_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/types/known/structpb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/snapshot"
)

// kindsOfActors returns the props of each kind of recipient, for one handler.
func kindsOfActors(receive actor.ReceiveFunc) map[string]*actor.Props {
	return map[string]*actor.Props{
		"plain":   actor.PropsFromFunc(receive),
		"batched": actor.PropsFromFunc(receive, actor.WithMailbox(actors.Mailbox())),
		"bounded": actor.PropsFromFunc(receive, actor.WithMailbox(actor.Bounded(128))),
		"pool":    router.NewRoundRobinPool(1, actor.WithFunc(receive)),
	}
}

// withBacklog runs a test once for each kind of recipient, which node 1 has sent 100 confirmed messages.
func withBacklog(t *testing.T, handle actor.ReceiveFunc, test func(*testing.T, *actorstest.Node, *actor.PID, *observer.ObservedLogs)) {
	for kind, props := range kindsOfActors(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			handle(c)
		}
	}) {
		t.Run(kind, func(t *testing.T) {
			core, logs := observer.New(zap.WarnLevel)
			onCluster(t, 2, func(c *actors.Config) { c.Logger = zap.New(core) }, func(t *testing.T, c *actorstest.Cluster) {
				pid := c.Node(0).System.Root.Spawn(props)
				for range 100 {
					require.NoError(t, c.Node(1).Send(t.Context(), copyOf(pid), []byte{1}))
				}
				e, err := c.Node(1).Connect(t.Context(), c.Node(0).Address())
				require.NoError(t, err)
				require.NoError(t, e.Flush(t.Context()))
				test(t, c.Node(0), pid, logs)
			})
		})
	}
}

func TestShutdownWaitsForConfirmedMessages(t *testing.T) {
	var handled atomic.Int64
	withBacklog(t, func(actor.Context) {
		time.Sleep(90 * time.Millisecond)
		handled.Add(1)
	}, func(t *testing.T, n *actorstest.Node, _ *actor.PID, logs *observer.ObservedLogs) {
		require.NoError(t, n.Shutdown(within(t, 10*time.Second)))
		require.EqualValues(t, 100, handled.Swap(0))
		require.Empty(t, logs.All())
	})
}

func TestShutdownReportsTheMessagesThatItCannotWaitFor(t *testing.T) {
	var handled atomic.Int64
	withBacklog(t, func(actor.Context) {
		time.Sleep(time.Second)
		handled.Add(1)
	}, func(t *testing.T, n *actorstest.Node, _ *actor.PID, logs *observer.ObservedLogs) {
		events := n.Events().Subscribe(t.Context())
		require.ErrorContains(t, n.Shutdown(within(t, 10500*time.Millisecond)), "messages from other nodes that were not handled")
		require.InDelta(t, 3, int64(n.Snapshot().Actors.Lost[snapshot.LostSessionEnded])+handled.Load()-100, 3) // actors.Mailbox counts late
		require.NotZero(t, logs.FilterMessageSnippet("messages lost").Len())
		for event := range events {
			if event.Kind == rail.MessageRefused {
				require.ErrorContains(t, event.Cause, "before the actor had handled")
				time.Sleep(2 * time.Minute)
				require.EqualValues(t, 100, handled.Swap(0), "a process that goes on still handles them")
				return
			}
		}
		t.Fatal("no event reports the loss")
	})
}

func TestStuckActorCostsShutdownOneWait(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		stuck := copyOf(serving(c.Node(0), func(actor.Context, []byte) { <-t.Context().Done() }))
		c.Node(1).System.Root.RequestFuture(stuck, marked, time.Hour)
		c.Node(1).System.Root.Send(stuck, marked)
		time.Sleep(time.Second)
		began := time.Now()
		require.ErrorContains(t, c.Node(0).Shutdown(within(t, time.Minute)), "not handled: 1,")
		require.InDelta(t, 5.5, time.Since(began).Seconds(), 0.6)
	})
}

func TestShutdownDoesNotWaitForLocalWork(t *testing.T) {
	for _, jobs := range []int{1, 10} {
		for kind, props := range kindsOfActors(func(c actor.Context) {
			switch m := c.Message().(type) {
			case []byte:
				for range jobs * int(m[0]) {
					c.Send(c.Self(), 20*time.Second)
				}
			case time.Duration:
				time.Sleep(m)
			}
		}) {
			if kind == "bounded" || kind == "pool" { // these cannot be looked into
				continue
			}
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				to := copyOf(c.Node(0).System.Root.Spawn(props))
				for i := range 10 {
					require.NoError(t, c.Node(1).Send(t.Context(), to, []byte{byte(i / 9)}))
				}
				time.Sleep(time.Second)
				began := time.Now()
				require.NoError(t, c.Node(0).Shutdown(within(t, 10*time.Second)), kind)
				require.Less(t, time.Since(began), time.Second, kind)
				time.Sleep(time.Hour)
			})
		}
	}
}

func TestHandlerThatCallsShutdownIsNoLoss(t *testing.T) {
	results := make(chan error, 1)
	var handled atomic.Int64
	withBacklog(t, func(c actor.Context) {
		time.Sleep(time.Millisecond)
		if handled.Add(1)%100 == 0 {
			time.Sleep(time.Second)
			results <- actors.NodeOf(c).Shutdown(context.Background())
		}
	}, func(t *testing.T, _ *actorstest.Node, _ *actor.PID, logs *observer.ObservedLogs) {
		time.Sleep(3 * time.Second)
		require.Len(t, results, 1)
		require.NoError(t, <-results)
		require.Empty(t, logs.All())
	})
}

func TestStoppedActorsMailboxIsReported(t *testing.T) {
	withBacklog(t, func(c actor.Context) {
		time.Sleep(time.Second)
		c.Stop(c.Self())
	}, func(t *testing.T, n *actorstest.Node, pid *actor.PID, logs *observer.ObservedLogs) {
		var dead atomic.Int64
		n.System.EventStream.Subscribe(func(event any) {
			if letter, ok := event.(*actor.DeadLetterEvent); ok {
				if _, ours := letter.Message.([]byte); ours {
					dead.Add(1)
				}
			}
		})
		n.System.Root.Send(pid, []byte("a local message is a dead letter, but no peer's loss"))
		time.Sleep(time.Minute)
		require.EqualValues(t, 100, dead.Load())
		require.EqualValues(t, 99, n.Snapshot().Actors.Lost[snapshot.LostNoActor])
		require.NotZero(t, logs.FilterMessageSnippet("messages lost").Len())
	})
}

type (
	tagged    struct{ Tags map[string]string }
	sparseRow struct{ Values [8]int64 }
)

func (r sparseRow) MarshalJSON() ([]byte, error) { return []byte("{}"), nil }

// The actor keeps up at first, so that the sender's window has grown when it gets stuck.
func TestMessagesThatGrowWhenDecodedStayWithinMaxMemory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const limit = 32 << 20
	var rows []tagged
	list := new(structpb.ListValue)
	for range 100 {
		rows = append(rows, tagged{map[string]string{"rack": "a"}})
		list.Values = append(list.Values, structpb.NewListValue(nil))
	}
	for name, message := range map[string]any{"maps": rows, "arrays": make([]sparseRow, 100), "protobuf": list} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, func(c *actors.Config) {
				c.JSONTypes = map[string]any{"maps": rows, "arrays": []sparseRow{}}
				c.MaxMemory, c.Window, c.MaxMessage = limit, 8<<20, 4<<20
			}, func(t *testing.T, c *actorstest.Cluster) {
				handled := 0
				to := copyOf(c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {
					if handled++; handled == 500 {
						<-t.Context().Done()
					}
				})))
				before := liveHeap()
				for i := 0; c.Node(1+i%2).Send(within(t, 5*time.Second), to, message) == nil; i++ {
					require.Less(t, i, 1<<20)
				}
				grown, counted := liveHeap()-before, c.Node(0).Memory().Messages
				require.Less(t, grown, uint64(limit))
				require.InEpsilon(t, grown, counted, 0.4)
			})
		})
	}
}

func liveHeap() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}
