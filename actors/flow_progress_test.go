package actors_test

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

// These tests cover what the memory budget must let through. flow_budget_test.go covers what it must hold back.

func TestCreditOfDeadPeersDelaysOthersByASecondAtMost(t *testing.T) {
	const jobs = 20
	onBudget(t, jobs, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		results := serving(server, func(ctx actor.Context, _ []byte) { ctx.Respond([]byte{1}) })
		for i := 1; i <= jobs; i++ {
			for range 2 {
				request := c.Node(i).System.Root.RequestFuture(copyOf(results), make([]byte, 700<<10), 1200*time.Millisecond)
				require.NoError(t, request.Wait(), "job %d", i)
			}
			c.Kill(i)
		}
	})
}

func TestStreamsOfDeadPeersLeaveOthersTheirWindows(t *testing.T) {
	const jobs = 20
	onBudget(t, jobs, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		l := listen(t, server, "upload")
		for i := 1; i < jobs; i++ {
			near, far := connect(t, c.Node(i), server, l, "upload")
			carry(t, near, far, 2<<20)
			go func() { _, _ = io.Copy(io.Discard, far) }() // it fails with the session
			c.Kill(i)
			time.Sleep(time.Second)
		}
		near, _ := connect(t, c.Node(jobs), server, l, "upload")
		require.Greater(t, stuff(t, near), 64<<10)
	})
}

func TestAReplyPassesAFullWindowAndAFullBudget(t *testing.T) {
	for name, change := range map[string]func(*actors.Config){
		"window": nil,
		"budget": func(c *actors.Config) { c.MaxMemory = smallWindow },
	} {
		t.Run(name, func(t *testing.T) {
			twoNodes(t, change, func(t *testing.T, store, server *actorstest.Node) {
				table := make([]byte, 700<<10)
				tables := serving(store, func(ctx actor.Context, _ []byte) { ctx.Respond(table) })
				jam(t, store, server)
				for range 3 {
					require.NoError(t, answers(server, tables, 1))
					ctx, done := context.WithTimeout(t.Context(), time.Second)
					reply, err := actors.Ask[[]byte](ctx, server.Node, tables, []byte{1})
					done()
					require.NoError(t, err)
					require.Len(t, reply, len(table))
				}
			})
		})
	}
}

func TestSendsThatCannotWaitAreTakenBeforeTheWindowHasGrown(t *testing.T) {
	ended, end := context.WithCancel(t.Context())
	end()
	for name, send := range map[string]func(from *actorstest.Node, to *actor.PID, size int) error{
		"AskAsync": func(from *actorstest.Node, to *actor.PID, size int) error {
			return from.AskAsync(context.Background(), to, make([]byte, size), serving(from, respond), nil)
		},
		"an ended context": func(from *actorstest.Node, to *actor.PID, size int) error {
			return from.Send(ended, to, make([]byte, size))
		},
		"a context shorter than the round trip": func(from *actorstest.Node, to *actor.PID, size int) error {
			return sendWithin(time.Microsecond, from, to, size)
		},
	} {
		for _, batch := range []struct{ count, size int }{{1, 700 << 10}, {30, 16 << 10}} {
			t.Run(fmt.Sprint(name, batch), func(t *testing.T) {
				onBudget(t, 8, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
					var got atomic.Int64
					to := serving(server, func(ctx actor.Context, _ []byte) {
						if got.Add(1); ctx.Sender() != nil {
							ctx.Respond([]byte{1})
						}
					})
					for range batch.count {
						require.NoError(t, send(c.Node(8), to, batch.size))
					}
					time.Sleep(10 * time.Millisecond)
					require.EqualValues(t, batch.count, got.Load())
				})
			})
		}
	}
}

// routed is a message that a consistent-hash router passes on by its key.
type routed struct {
	Key  string
	Body []byte
}

func (r *routed) Hash() string { return r.Key }

// Each light message could take over the charge of a heavy one, whose sender would then add another to the stuck routee's backlog.
func TestALightSenderReachesHealthyRouteesWithoutFreeingHeavyOnes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const heavy = 6
	configure := func(c *actors.Config) { c.MaxMemory, c.JSONTypes = smallBudget, map[string]any{"routed": &routed{}} }
	onNodes(t, 2+heavy, configure, func(t *testing.T, c *actorstest.Cluster) {
		server, light := c.Node(0), c.Node(1)
		pool, err := server.System.Root.SpawnNamed(router.NewConsistentHashPool(8, actor.WithFunc(func(ctx actor.Context) {
			if m, ok := ctx.Message().(*routed); ok && len(m.Body) > 1<<10 {
				<-t.Context().Done()
			} else if ok {
				ctx.Respond([]byte{1})
			}
		})), "pool")
		require.NoError(t, err)
		flood := func() (taken int) {
			for i := range heavy {
				for err := error(nil); err == nil; taken++ {
					ctx, done := context.WithTimeout(t.Context(), 2*time.Second)
					err = c.Node(2+i).Send(ctx, server.PID(pool.Id), &routed{Key: "stuck", Body: make([]byte, 8<<10)})
					done()
				}
			}
			return taken - heavy
		}
		flood()
		require.Equal(t, 1, server.Memory().PausedActors)
		ask := func(key string) error {
			return light.System.Root.RequestFuture(server.PID(pool.Id), &routed{Key: key, Body: make([]byte, 200)}, time.Second).Wait()
		}
		key := 0
		for ; ask(fmt.Sprint(key)) != nil; key++ {
			require.Less(t, key, 8, "no routee answers")
		}
		for i := range 1000 {
			require.NoError(t, ask(fmt.Sprint(key)), "request %d", i)
			time.Sleep(5 * time.Millisecond)
		}
		require.Less(t, flood(), 10)
	})
}

// The README says so: only the first mailbox is within the bound.
func TestAMessageThatIsForwardedLocallyCountsAsProcessed(t *testing.T) {
	onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		child := serving(server, stuck(t))
		parent := serving(server, func(ctx actor.Context, _ []byte) { ctx.Forward(child) })
		require.Equal(t, 4*smallWindow, saturate(c.Node(1), copyOf(parent)))
		time.Sleep(time.Second)
		require.Zero(t, server.Memory().Used())
	})
}
