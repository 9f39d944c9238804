package actors_test

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/supervision"
)

// flushFor begins a shutdown of node 0 that takes about that long, for a put to node 2. The channel has its result.
func flushFor(t *testing.T, c *actorstest.Cluster, d time.Duration) <-chan error {
	const rate = 64 << 10 // on each of two rails
	c.Limit(2, 0, rate)
	_, ref := referred(t, c.Node(2), int(2*rate*d/time.Second), readWrite)
	go func() { _ = c.Node(0).Put(t.Context(), ref, 0, make([]byte, 2*rate*d/time.Second)) }() // Shutdown reports its failure
	time.Sleep(linkDelay)
	stopped := make(chan error, 1)
	go func() { stopped <- c.Node(0).Shutdown(t.Context()) }()
	return stopped
}

// flushNotifications begins a shutdown of node 0 with more notifications for an actor of node 2 than that has credit for.
func flushNotifications(t *testing.T, c *actorstest.Cluster, to *actor.PID) <-chan error {
	e, err := c.Node(0).Connect(t.Context(), to.Address)
	require.NoError(t, err)
	region, _ := referred(t, c.Node(2), 1, readWrite)
	for range 30 {
		e.StartPut(region.Key(), 0, []byte{1}, rma.Notify(to, make([]byte, 30<<10)))
	}
	stopped := make(chan error, 1)
	go func() { stopped <- c.Node(0).Shutdown(t.Context()) }()
	return stopped
}

func TestRefusalOfALeavingNodeCountsAsItsGoodbye(t *testing.T) {
	for _, opener := range []int{0, 1} {
		t.Run(fmt.Sprint("node ", opener, " has dialed"), func(t *testing.T) {
			onNodes(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				dial(t, c.Node(opener), c.Node(1-opener))
				dial(t, c.Node(0), c.Node(2))
				e, err := c.Node(1).Connect(t.Context(), c.Address(0, 0))
				require.NoError(t, err)
				time.Sleep(time.Second)
				c.Separate(0, 1)
				stopped := flushFor(t, c, 20*time.Second)
				time.Sleep(3 * time.Second)
				c.Heal()
				time.Sleep(4 * time.Second)
				require.ErrorIs(t, e.Err(), supervision.ErrGoodbye)
				go sendBlocks(c.Node(1), c.Node(0).PID("sink"))
				require.NoError(t, <-stopped)
				got := restartWithSink(t, c, 0)
				time.Sleep(3 * time.Second)
				require.EqualValues(t, manyBlocks, got.Load())
			})
		})
	}
}

func TestSendersOutwaitAFlushThatMakesProgress(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, flush := range map[string]func(*testing.T, *actorstest.Cluster) <-chan error{
		"slow link": func(t *testing.T, c *actorstest.Cluster) <-chan error { return flushFor(t, c, 90*time.Second) },
		"slow actor": func(t *testing.T, c *actorstest.Cluster) <-chan error {
			to, _ := counting(t, c.Node(2), 10*time.Second)
			return flushNotifications(t, c, to)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				stopped := flush(t, c)
				began := time.Now()
				time.Sleep(3 * time.Second)
				go sendBlocks(c.Node(1), c.Node(0).PID("sink"))
				require.NoError(t, <-stopped)
				require.Greater(t, time.Since(began), 70*time.Second)
				got := restartWithSink(t, c, 0)
				time.Sleep(3 * time.Second)
				require.EqualValues(t, manyBlocks, got.Load())
			})
		})
	}
}

// Node 0's flush waits for node 2's relay, which waits for node 0's next process.
func TestSenderThatAFlushWaitsForGivesUp(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		last := serving(c.Node(1), func(actor.Context, []byte) { sendBlocks(c.Node(1), c.Node(0).PID("sink")) })
		first := true
		relay := serving(c.Node(2), func(actor.Context, []byte) {
			if first {
				first = false
				time.Sleep(3 * time.Second)
				sendBlocks(c.Node(2), last)
			}
		})
		lost, began := causes(c.Node(1)), time.Now()
		require.NoError(t, <-flushNotifications(t, c, relay))
		require.InDelta(t, 2*actors.DefaultOutageLimit, time.Since(began), float64(10*time.Second))
		require.ErrorIs(t, <-lost, rma.ErrNoRoute)
	})
}

func TestActorThatWaitsForAPeerIsNotStuck(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, wait := range map[string]func(t *testing.T, c *actorstest.Cluster) func(actor.Context){
		"slow link": func(t *testing.T, c *actorstest.Cluster) func(actor.Context) {
			c.Limit(2, 0, 100<<10)
			to, _ := counting(t, c.Node(2), 0)
			return func(ctx actor.Context) {
				for range 1500 {
					ctx.Send(to, make([]byte, 8<<10))
				}
			}
		},
		"connection": func(t *testing.T, c *actorstest.Cluster) func(actor.Context) {
			c.Partition(2)
			return func(actor.Context) {
				_, _ = c.Node(1).Ask(t.Context(), c.Node(2).PID("hub"), []byte{1})
				time.Sleep(20 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				work, got := wait(t, c), new(atomic.Int64)
				to := serving(c.Node(1), func(ctx actor.Context, _ []byte) {
					if got.Add(1) == 1 {
						work(ctx)
					}
				})
				require.Greater(t, sendBlocks(c.Node(0), to), 45*time.Second)
				time.Sleep(time.Second)
				require.EqualValues(t, manyBlocks, got.Load())
			})
		})
	}
}

func TestGoroutineThatCallsADeadPeerHidesNoHungActor(t *testing.T) {
	onNodes(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		c.Partition(2)
		go func() {
			for t.Context().Err() == nil {
				_, _ = c.Node(1).Ask(t.Context(), c.Node(2).PID("hub"), []byte{1})
			}
		}()
		require.Less(t, sendBlocks(c.Node(0), serving(c.Node(1), stuck(t))), 35*time.Second)
	})
}

func TestActorThatKeepsCallingADeadPeerHidesAHungActorOnlyBriefly(t *testing.T) {
	for name, depart := range departures {
		for _, limit := range []time.Duration{300 * time.Millisecond, 5 * time.Second} {
			t.Run(fmt.Sprint(name, " ", limit), func(t *testing.T) {
				onNodes(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
					depart(c)
					caller := serving(c.Node(2), func(actor.Context, []byte) {
						for t.Context().Err() == nil {
							_, _ = c.Node(2).Ask(within(t, limit), c.Node(1).PID("hub"), []byte{1})
						}
					})
					c.Node(2).System.Root.Send(caller, []byte{1})
					require.Less(t, sendBlocks(c.Node(0), serving(c.Node(2), stuck(t))), 70*time.Second)
				})
			})
		}
	}
}

func TestShutdownGivesUpOnAnActorThatWaitsForItsNextProcess(t *testing.T) {
	onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		caller := serving(c.Node(2), func(actor.Context, []byte) {
			time.Sleep(time.Second)
			_, _ = c.Node(2).Ask(t.Context(), c.Node(0).PID("hub"), []byte{1})
		})
		began := time.Now()
		require.ErrorIs(t, <-flushNotifications(t, c, caller), rma.ErrWindowFull)
		require.Less(t, time.Since(began), 40*time.Second)
	})
}

func TestNewcomersAreNoProgressOfTheDrain(t *testing.T) {
	const newcomers = 6
	onNodes(t, 2+newcomers, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		poll := serving(c.Node(0), func(actor.Context, []byte) {})
		go func() { _, _ = c.Node(1).Ask(t.Context(), poll, []byte{1}) }()
		time.Sleep(time.Second)
		for i := range newcomers {
			time.AfterFunc(time.Duration(1+i)*2*time.Second, func() { _, _ = c.Node(2+i).Connect(t.Context(), poll.Address) })
		}
		require.Less(t, shutdownTime(t.Context(), t, c.Node(0)), 6*time.Second)
		time.Sleep(newcomers * 2 * time.Second)
	})
}

func TestShutdownEndsWhenTheCallerOfItsLastRequestGivesUp(t *testing.T) {
	for _, connected := range []bool{true, false} {
		bubble.Test(t, func(t *testing.T) {
			c := actorstest.New(t, 2, actorstest.Links(linkDelay, 0))
			if connected {
				dial(t, c.Node(0), c.Node(1))
			}
			c.Partition(1)
			const timeout = 7*time.Second + 130*time.Millisecond
			c.Node(0).System.Root.RequestFuture(c.Node(1).PID("hub"), []byte{1}, timeout)
			require.InDelta(t, timeout, shutdownTime(t.Context(), t, c.Node(0)), float64(20*time.Millisecond))
		})
	}
}

// A DeadLetterResponse stands for the messages that are not pending work, such as gossip.
func TestShutdownWaitsBrieflyForAConnectionThatOnlyHousekeepingNeeds(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, tc := range map[string]struct {
		peers                      int
		silence, deadline, longest time.Duration
		arrives                    bool
	}{
		"peer answers soon": {1, time.Second, time.Hour, 4 * time.Second, true},
		"attempts queue up": {400, time.Hour, time.Hour, 4 * time.Second, false},
		"short deadline":    {1, time.Hour, 2 * time.Second, 1500 * time.Millisecond, false},
	} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 1+tc.peers, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				to, got := received[*actor.DeadLetterResponse](c.Node(1))
				c.Partition(0)
				defer time.AfterFunc(tc.silence, c.Heal).Stop()
				for i := range tc.peers {
					c.Node(0).System.Root.Send(c.Node(1+i).PID(to.Id), &actor.DeadLetterResponse{})
				}
				require.LessOrEqual(t, shutdownTime(within(t, tc.deadline), t, c.Node(0)), tc.longest+linkDelay)
				time.Sleep(time.Second)
				require.Equal(t, tc.arrives, len(got) == 1)
			})
		})
	}
}

func TestListenersCloseBeforeTheGoodbyesIfNothingIsPending(t *testing.T) {
	const peers = 3
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 1+peers, actorstest.Links(time.Millisecond, 0))
		serveAs(t, c.Node(0), "hub", respond)
		results := make(chan error, peers)
		for i := range peers {
			client := c.Node(1 + i)
			require.NoError(t, errorOf(client.Ask(t.Context(), c.Node(0).PID("hub"), []byte{1})))
			e, err := client.Connect(t.Context(), c.Address(0, 0))
			require.NoError(t, err)
			go func() {
				<-e.Done()
				results <- errorOf(client.Connect(actors.FailFast(t.Context()), c.Address(0, 0)))
			}()
		}
		require.NoError(t, c.Node(0).Shutdown(t.Context()))
		for range peers {
			require.ErrorIs(t, <-results, syscall.ECONNREFUSED)
		}
	})
}
