package actors_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// distinct returns a payload that equals no other, since equal parked ones are kept once.
func distinct(size, sender, i int) []byte {
	b := make([]byte, size)
	binary.BigEndian.PutUint64(b, uint64(sender)<<32|uint64(i))
	return b
}

func TestJobsThatShutDownLoseNothing(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const size = 32 << 10
	for name, k := range map[string]struct {
		jobs, records int
		each          time.Duration
		by            string
	}{
		"few large jobs":              {4, 40, 100 * time.Millisecond, "goroutine"},
		"many small jobs in actors":   {16, 12, 100 * time.Millisecond, "actor"},
		"jobs that a peer has begun":  {8, 24, 100 * time.Millisecond, "peer"},
		"turns of several seconds":    {12, 12, 700 * time.Millisecond, "actor"},
		"senders that could not wait": {5, 15, 400 * time.Millisecond, "impatient"},
	} {
		t.Run(name, func(t *testing.T) {
			onBudget(t, k.jobs, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
				var written atomic.Int64
				collector := serving(server, func(actor.Context, []byte) { time.Sleep(k.each); written.Add(1) })
				var jobs sync.WaitGroup
				for j := 1; j <= k.jobs; j++ {
					job, to, done := c.Node(j), copyOf(collector), make(chan struct{})
					run := func(s actor.SenderContext) {
						for i := range k.records {
							if k.by != "impatient" {
								s.Send(to, distinct(size, j, i))
							} else if err := sendWithin(0, job, to, size); err != nil {
								t.Error(err)
							}
						}
						close(done)
					}
					switch worker := serving(job, func(ctx actor.Context, _ []byte) { run(ctx) }); k.by {
					case "actor":
						job.System.Root.Send(worker, []byte{1})
					case "peer":
						server.System.Root.Send(worker, []byte{1})
					default:
						go run(job.System.Root)
					}
					jobs.Go(func() {
						<-done
						if err := job.Shutdown(within(t, 5*time.Second)); err != nil {
							t.Error(err)
						}
					})
				}
				jobs.Wait()
				time.Sleep(time.Duration(int64(k.jobs*k.records)-written.Load()+1) * k.each)
				require.EqualValues(t, k.jobs*k.records, written.Load())
			})
		})
	}
}

// The collector waits for its database. Jobs are still sending then, or have begun to shut down.
func TestJobsLoseNothingToAnActorThatStallsForAWhile(t *testing.T) {
	const jobs, size = 8, 32 << 10
	for _, stall := range []time.Duration{7 * time.Second, 12 * time.Second, 28 * time.Second} {
		onBudget(t, jobs, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
			var sent, written atomic.Int64
			collector := serving(server, func(actor.Context, []byte) {
				if written.Add(1) == 1 {
					time.Sleep(stall)
				}
			})
			var running sync.WaitGroup
			for j := 1; j <= jobs; j++ {
				running.Go(func() {
					time.Sleep(time.Duration(j) * 100 * time.Millisecond)
					for i := range 16 - j { // within half a window
						c.Node(j).System.Root.Send(copyOf(collector), distinct(size, j, i))
						sent.Add(1)
					}
					if err := c.Node(j).Shutdown(within(t, time.Second)); err != nil {
						t.Error(err)
					}
				})
			}
			running.Wait()
			time.Sleep(stall)
			require.Equal(t, sent.Load(), written.Load(), stall)
		})
	}
}

// The records return to their first node, so the gateway's sends are released into MaxOverflow. No backpressure has told it that they may
// not arrive.
func TestAGatewayThatShutsDownWaitsForAnActorThatStalls(t *testing.T) {
	const records, size = 48, 32 << 10
	onBudget(t, 1, func(c *actors.Config) { c.ShutdownWait = time.Second }, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		var relayed, written atomic.Int64
		collector := copyOf(serving(server, func(actor.Context, []byte) {
			if written.Add(1) == 1 {
				time.Sleep(20 * time.Second)
			}
		}))
		gateway := copyOf(serving(c.Node(1), func(ctx actor.Context, record []byte) {
			ctx.Send(collector, record)
			relayed.Add(1)
		}))
		for i := range records {
			server.System.Root.Send(gateway, distinct(size, 0, i))
		}
		require.Eventually(t, func() bool { return relayed.Load() == records }, 5*time.Second, linkDelay)
		require.Positive(t, c.Node(1).Overflow())
		require.NoError(t, c.Node(1).Shutdown(context.Background()))
		require.Eventually(t, func() bool { return written.Load() == records }, time.Second, linkDelay)
	})
}

func TestASenderWaitsOnlyForAConnectionThatLooksPromising(t *testing.T) {
	for name, k := range map[string]struct {
		prepare     func(*actorstest.Cluster)
		least, most time.Duration
	}{
		"live":    {func(*actorstest.Cluster) {}, 2 * linkDelay, 20 * linkDelay},
		"refused": {func(c *actorstest.Cluster) { c.Kill(1) }, 0, 4 * linkDelay},
		"silent":  {func(c *actorstest.Cluster) { c.Partition(1) }, 0, 1100 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Rails(1), actorstest.Links(linkDelay, 0))
				to, lost := serving(c.Node(1), func(actor.Context, []byte) {}), causes(c.Node(0))
				k.prepare(c)
				began := time.Now()
				for i := range 8 {
					c.Node(0).System.Root.Send(to, distinct(256<<10, 0, i))
				}
				took := time.Since(began)
				require.True(t, k.least <= took && took <= k.most, "sending took %v", took)
				require.Empty(t, lost)
				c.Kill(0)
			})
		})
	}
}

// besideStuckActor runs a test on a client, after other peers have got a stuck actor paused.
func besideStuckActor(t *testing.T, test func(t *testing.T, client, server *actorstest.Node, stuck *actor.PID)) {
	onBudget(t, 4, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		target := serving(server, stuck(t))
		for i := 1; i < 4; i++ {
			saturate(c.Node(i), copyOf(target))
		}
		require.Equal(t, 1, server.Memory().PausedActors)
		test(t, c.Node(4), server, target)
	})
}

func TestAStuckActorDelaysNoFlushOrFence(t *testing.T) {
	for name, send := range map[string]func(*actorstest.Node, *actor.PID){
		"plain Send":  func(n *actorstest.Node, to *actor.PID) { n.System.Root.Send(to, make([]byte, 100<<10)) },
		"cannot wait": func(n *actorstest.Node, to *actor.PID) { _ = sendWithin(0, n, to, 100<<10) },
	} {
		t.Run(name, func(t *testing.T) {
			besideStuckActor(t, func(t *testing.T, client, server *actorstest.Node, stuck *actor.PID) {
				region, err := server.Register(make([]byte, 8), rma.RemoteWrite)
				require.NoError(t, err)
				e, err := client.Connect(t.Context(), server.Address())
				require.NoError(t, err)
				var sending sync.WaitGroup
				sending.Go(func() {
					for range 12 {
						send(client, stuck)
						time.Sleep(200 * time.Millisecond)
					}
				})
				for range 10 {
					time.Sleep(700 * time.Millisecond)
					require.NoError(t, e.Put(within(t, 100*time.Millisecond), region.Key(), 0, []byte{1}, rma.Fence()))
					require.NoError(t, e.Flush(within(t, 100*time.Millisecond)))
				}
				sending.Wait()
				require.Less(t, shutdownTime(t.Context(), t, client), 100*time.Millisecond)
			})
		})
	}
}

// The message exceeds the pause's allowance, so its node keeps it.
func TestAFlushDeliversAFirstMessageToAnActorThatOthersHaveFlooded(t *testing.T) {
	besideStuckActor(t, func(t *testing.T, client, server *actorstest.Node, stuck *actor.PID) {
		e, err := client.Connect(t.Context(), server.Address())
		require.NoError(t, err)
		before := server.Memory().Messages
		require.NoError(t, sendWithin(0, client, stuck, 400<<10))
		time.Sleep(time.Second)
		require.Equal(t, before, server.Memory().Messages)
		require.NoError(t, e.Flush(within(t, 100*time.Millisecond)))
		require.Greater(t, server.Memory().Messages, before+400<<10)
	})
}

// Jobs hand over what they have kept, until the actor may hold no more.
func TestAStuckActorDelaysShutdownUntilItCountsAsStuck(t *testing.T) {
	testShutdownBesideStuckActor(t, 0, 30*time.Second)
	testShutdownBesideStuckActor(t, 5*time.Second, 5*time.Second)
}

func testShutdownBesideStuckActor(t *testing.T, shutdownWait, want time.Duration) {
	const jobs = 24
	onBudget(t, jobs, func(c *actors.Config) { c.ShutdownWait = shutdownWait }, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		target := serving(server, stuck(t))
		for j := 1; j <= jobs; j++ {
			lost, began := causes(c.Node(j)), time.Now()
			require.NoError(t, sendWithin(0, c.Node(j), copyOf(target), 400<<10))
			if err := c.Node(j).Shutdown(context.Background()); err != nil {
				require.ErrorIs(t, err, rma.ErrWindowFull)
				require.InDelta(t, want, time.Since(began), float64(200*time.Millisecond))
				require.NotErrorIs(t, <-lost, rma.ErrOutcomeUnknown)
				require.InDelta(t, server.Memory().Limit/4*3, server.Memory().Messages, 500<<10)
				return
			}
			require.Less(t, time.Since(began), time.Second)
		}
		t.Fatal("the stuck actor took every message")
	})
}

// Each actor is idle until it gets its message, so none reports a stall.
func TestSendsThatFillAWindowWithStuckActorsDelayNoFlushOrShutdown(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, send := range map[string]func(from *actorstest.Node, to *actor.PID, size int) error{
		"plain": func(from *actorstest.Node, to *actor.PID, size int) error {
			from.System.Root.Send(to, make([]byte, size))
			return nil
		},
		"future": func(from *actorstest.Node, to *actor.PID, size int) error {
			from.System.Root.RequestFuture(to, make([]byte, size), 8*time.Second)
			return nil
		},
		"long wait": func(from *actorstest.Node, to *actor.PID, size int) error {
			return sendWithin(2*time.Second, from, to, size)
		},
		"short wait": func(from *actorstest.Node, to *actor.PID, size int) error {
			return sendWithin(time.Microsecond, from, to, size)
		},
		"no wait": func(from *actorstest.Node, to *actor.PID, size int) error { return sendWithin(0, from, to, size) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{5 << 10, 19 << 10, 31 << 10} {
				onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
					client := c.Node(1)
					lost := causes(client)
					var refusal error
					for refusal == nil {
						refusal = send(client, copyOf(serving(server, stuck(t))), size)
						select {
						case refusal = <-lost:
						case <-time.After(time.Millisecond):
						}
					}
					require.ErrorIs(t, refusal, rma.ErrWindowFull)
					peer, err := client.Connect(t.Context(), server.Address())
					require.NoError(t, err)
					require.NoError(t, peer.Flush(within(t, time.Second)), size)
					require.NoError(t, client.Shutdown(within(t, time.Second)), size)
				})
			}
		})
	}
}

func TestAPlainSendToAStuckActorIsADeadLetterAfterThirtySeconds(t *testing.T) {
	besideStuckActor(t, func(t *testing.T, client, _ *actorstest.Node, stuck *actor.PID) {
		lost, began := causes(client), time.Now()
		for len(lost) < 3 {
			client.System.Root.Send(stuck, make([]byte, 32<<10))
		}
		require.ErrorIs(t, <-lost, rma.ErrWindowFull)
		require.InDelta(t, 30*time.Second, time.Since(began), float64(time.Second), "only the first failure waits")
		require.ErrorIs(t, sendWithin(0, client, stuck, 32<<10), rma.ErrWindowFull)
	})
}

// The feeds exceed each peer's share of the publisher's memory.
func TestFeedsToPeersThatAreAwayLoseNothing(t *testing.T) {
	const peers, frames = 12, 56
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart: ", restart), func(t *testing.T) {
			onBudget(t, peers, nil, func(t *testing.T, c *actorstest.Cluster, publisher *actorstest.Node) {
				var arrived atomic.Int64
				var feeds sync.WaitGroup
				viewer := actor.PropsFromFunc(onBytes(func(actor.Context, []byte) { arrived.Add(1) }))
				if !restart {
					c.Partition(0)
				}
				for i := 1; i <= peers; i++ {
					to := c.Node(i).PID("viewer")
					if restart {
						require.NoError(t, c.Stop(i))
					}
					feeds.Go(func() {
						for frame := range frames {
							time.Sleep(250 * time.Millisecond)
							publisher.System.Root.Send(to, distinct(8<<10, i, frame))
						}
					})
				}
				time.Sleep(20 * time.Second)
				for i := 1; i <= peers; i++ {
					if restart {
						c.Restart(i)
					}
					_, err := c.Node(i).System.Root.SpawnNamed(viewer, "viewer")
					require.NoError(t, err)
				}
				c.Heal()
				feeds.Wait()
				time.Sleep(5 * time.Second)
				require.EqualValues(t, peers*frames, arrived.Load())
			})
		})
	}
}
