package actors_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// These tests cover the contract of sending (docs/internals/flow-control.md).

func defaultOutage(c *actors.Config) { c.OutageLimit = actors.DefaultOutageLimit }

// counting spawns an actor that takes some time for each message, and counts them.
func counting(t *testing.T, n *actorstest.Node, each time.Duration, opts ...actor.PropsOption) (*actor.PID, *atomic.Int64) {
	got := new(atomic.Int64)
	return serving(n, func(actor.Context, []byte) {
		select {
		case <-time.After(each):
			got.Add(1)
		case <-t.Context().Done():
		}
	}, opts...), got
}

func TestAPlainSendWaitsForAnActorThatMakesProgress(t *testing.T) {
	for _, box := range []actor.MailboxProducer{actor.Unbounded(), actors.Mailbox()} {
		onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
			to, got := counting(t, c.Node(1), 20*time.Second, actor.WithMailbox(box))
			lost := causes(c.Node(0))
			for i := range 72 {
				c.Node(0).System.Root.Send(to, distinct(8<<10, 0, i))
			}
			require.Empty(t, lost)
			require.Positive(t, got.Load(), "the sender has not waited")
		})
	}
}

// The actor's pause and the outage are each below 30 s, and together above.
func TestAPlainSendWaitsThroughAnOutage(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		var got atomic.Int64
		wake := time.Now().Add(20 * time.Second)
		to := serving(c.Node(1), func(actor.Context, []byte) { time.Sleep(time.Until(wake)); got.Add(1) })
		time.AfterFunc(15*time.Second, func() { c.Partition(1) })
		time.AfterFunc(40*time.Second, c.Heal)
		for i := range 200 {
			c.Node(0).System.Root.Send(to, distinct(16<<10, 0, i))
		}
		require.NoError(t, c.Node(0).Shutdown(context.Background()))
		time.Sleep(time.Second)
		require.EqualValues(t, 200, got.Load())
	})
}

func TestASendWaitThatIsSetIsADeadline(t *testing.T) {
	for _, wait := range []time.Duration{time.Second, 45 * time.Second} {
		onCluster(t, 2, func(c *actors.Config) { c.SendWait = wait }, func(t *testing.T, c *actorstest.Cluster) {
			to, lost := serving(c.Node(1), stuck(t)), causes(c.Node(0))
			var began time.Time
			for len(lost) == 0 {
				began = time.Now()
				c.Node(0).System.Root.Send(to, make([]byte, 64<<10))
			}
			require.InDelta(t, wait, time.Since(began), float64(50*time.Millisecond))
			require.ErrorIs(t, <-lost, rma.ErrWindowFull)
		})
	}
}

func TestShutdownOutlastsAnOutage(t *testing.T) {
	for name, cut := range map[string]func(*actorstest.Cluster){
		"silence": func(c *actorstest.Cluster) { c.Partition(1) },
		"resets":  func(c *actorstest.Cluster) { c.Cut(1, 0); c.Cut(1, 1) },
	} {
		for role, from := range map[string]int{"opener": 0, "acceptor": 1, "not connected": 2} {
			t.Run(name+" "+role, func(t *testing.T) {
				onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
					to, got := counting(t, c.Node([]int{1, 0, 1}[from]), 0)
					cut(c)
					time.AfterFunc(20*time.Second, c.Heal)
					for i := range 100 {
						c.Node(from).System.Root.Send(to, distinct(1<<10, 0, i))
					}
					require.NoError(t, c.Node(from).Shutdown(context.Background()))
					time.Sleep(time.Second)
					require.EqualValues(t, 100, got.Load())
				})
			})
		}
	}
}

func TestShutdownBesideADeadPeer(t *testing.T) {
	const limit = actors.DefaultOutageLimit
	kill, silence := func(c *actorstest.Cluster) { c.Kill(1) }, func(c *actorstest.Cluster) { c.Partition(1) }
	send := func(_ *testing.T, n *actorstest.Node, to *actor.PID) { n.System.Root.Send(to, []byte{1}) }
	stop := func(c *actorstest.Cluster) { _ = c.Stop(1) }
	poison := func(_ *testing.T, n *actorstest.Node, to *actor.PID) { n.System.Root.Poison(to) }
	watch := func(_ *testing.T, n *actorstest.Node, to *actor.PID) {
		n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); ok {
				ctx.Watch(to)
			}
		}))
	}
	ask := func(t *testing.T, n *actorstest.Node, to *actor.PID) {
		_, err := n.Ask(within(t, time.Second), to, []byte{1})
		require.Error(t, err)
	}
	for name, k := range map[string]struct {
		die         func(*actorstest.Cluster)
		from        int
		use         func(*testing.T, *actorstest.Node, *actor.PID)
		owed        bool
		least, most time.Duration
	}{
		"killed, message":                {kill, 0, send, true, 0, 2500 * time.Millisecond},
		"killed, message, no session":    {kill, 2, send, true, 0, 100 * time.Millisecond},
		"killed, watch":                  {kill, 0, watch, false, 0, 100 * time.Millisecond},
		"shut down, poison":              {stop, 0, poison, false, 0, 2500 * time.Millisecond},
		"shut down, poison, no session":  {stop, 2, poison, false, 0, 100 * time.Millisecond},
		"silent, message":                {silence, 0, send, true, limit - 2*time.Second, limit + 2*time.Second},
		"silent, message, no session":    {silence, 2, send, true, limit - time.Second, limit + time.Second},
		"silent, watch":                  {silence, 0, watch, false, 0, time.Second},
		"silent, watch, no session":      {silence, 2, watch, false, 0, 4100 * time.Millisecond},
		"silent, call that has given up": {silence, 0, ask, false, 0, time.Second},
		"silent after a goodbye": {func(c *actorstest.Cluster) { _ = c.Stop(1); c.Partition(1) },
			0, send, true, 0, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				to := serving(c.Node(1), respond)
				k.die(c)
				time.Sleep(10 * time.Millisecond)
				k.use(t, c.Node(k.from), to)
				time.Sleep(10 * time.Millisecond)
				began := time.Now()
				err := c.Node(k.from).Shutdown(context.Background())
				took := time.Since(began)
				require.Equal(t, k.owed, err != nil, "%v", err)
				require.True(t, k.least <= took && took <= k.most, "Shutdown took %v", took)
			})
		})
	}
}

// The resolver reports its messages while Shutdown goes on.
func TestShutdownCountsAllLossesOfAPeerThatIsNotConnected(t *testing.T) {
	onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		to := serving(c.Node(1), respond)
		c.Kill(1)
		c.Node(0).System.EventStream.Subscribe(func(e any) {
			if _, ok := e.(*actors.MessageUndelivered); ok {
				time.Sleep(time.Millisecond)
			}
		})
		for range 100 {
			c.Node(0).System.Root.Send(to, []byte{1})
		}
		require.ErrorContains(t, c.Node(0).Shutdown(context.Background()), "100 undelivered")
	})
}

// Each stage stops once it has passed everything on. That must leave no more than a brief Shutdown can send.
func TestRelaysFeelTheBackpressureOfASlowActor(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const records = 60
	for _, relays := range []int{1, 3} {
		t.Run(fmt.Sprint(relays), func(t *testing.T) {
			onNodes(t, relays+2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				to, got := counting(t, c.Node(relays+1), time.Second)
				stages := make([]*actor.PID, relays+1)
				for i := relays; i > 0; i-- {
					next := to
					to = serving(c.Node(i), func(ctx actor.Context, b []byte) { ctx.Send(next, b) })
					stages[i] = copyOf(to)
				}
				for i := range records {
					c.Node(0).System.Root.Send(to, distinct(64<<10, 0, i))
				}
				require.NoError(t, c.Node(0).Shutdown(within(t, 2*time.Second)))
				for i := 1; i <= relays; i++ {
					require.NoError(t, c.Node(i).System.Root.PoisonFuture(stages[i]).Wait())
					require.Zero(t, c.Node(i).Overflow())
					require.NoError(t, c.Node(i).Shutdown(within(t, 2*time.Second)))
				}
				time.Sleep(records * time.Second)
				require.EqualValues(t, records, got.Load())
			})
		})
	}
}

// The first actor sends a batch from one Receive. The last returns each message to it by a Send, or calls it and waits.
func TestWaitCyclesThroughSeveralNodesAreBroken(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const messages = 200
	for _, k := range []struct {
		nodes int
		calls bool
	}{{3, false}, {5, false}, {2, true}, {3, true}} {
		t.Run(fmt.Sprint(k), func(t *testing.T) {
			onNodes(t, k.nodes, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				var back atomic.Int64
				var second *actor.PID
				first := serving(c.Node(0), func(ctx actor.Context, b []byte) {
					switch {
					case len(b) == 0:
						for i := range messages {
							ctx.Send(second, distinct(32<<10, 0, i))
						}
					case back.Add(1) > 0 && k.calls:
						ctx.Respond([]byte{1})
					}
				})
				second = copyOf(first)
				for i := k.nodes - 1; i > 0; i-- {
					next := second
					second = serving(c.Node(i), func(ctx actor.Context, b []byte) {
						if k.calls && i == k.nodes-1 {
							_ = ctx.RequestFuture(next, b, time.Minute).Wait() // back counts it
						} else {
							ctx.Send(next, b)
						}
					})
				}
				c.Node(0).System.Root.Send(first, []byte{})
				require.Eventually(t, func() bool { return back.Load() == messages }, 5*time.Second+3*messages*linkDelay, 10*time.Millisecond)
			})
		})
	}
}

func TestFailFastEndsOnARefusal(t *testing.T) {
	for name, exit := range map[string]func(*actorstest.Cluster){
		"shut down": func(c *actorstest.Cluster) { _ = c.Stop(1) },
		"killed":    func(c *actorstest.Cluster) { c.Kill(1) },
	} {
		for from := 0; from <= 2; from += 2 { // node 2 has no session
			t.Run(fmt.Sprint(name, from), func(t *testing.T) {
				onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
					client, to := c.Node(from), serving(c.Node(1), respond)
					exit(c)
					time.Sleep(100 * time.Millisecond)
					began, ctx := time.Now(), actors.FailFast(within(t, time.Minute))
					_, errCall := client.Ask(ctx, to, []byte{1})
					_, errSpawn := client.Spawn(ctx, to.Address, "kind")
					for _, err := range []error{errCall, errSpawn} {
						require.Error(t, err)
						require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
					}
					require.Less(t, time.Since(began), 200*time.Millisecond)
				})
			})
		}
	}
}

func TestFailFastWaitsThroughAnOutage(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		c.Partition(1)
		time.AfterFunc(5*time.Second, c.Heal)
		time.Sleep(3 * time.Second)
		_, err := c.Node(0).Ask(actors.FailFast(within(t, time.Minute)), serving(c.Node(1), respond), []byte{1})
		require.NoError(t, err)
	})
}

func TestAGetFromAProcessThatHasLeftFailsAtOnce(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		region, err := c.Node(1).Register(make([]byte, 8), rma.RemoteRead)
		require.NoError(t, err)
		ref := c.Node(1).Ref(region)
		require.NoError(t, c.Stop(1))
		began := time.Now()
		err = c.Node(0).Get(t.Context(), ref, 0, make([]byte, 8))
		require.ErrorIs(t, err, rma.ErrPeerRestarted)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.Less(t, time.Since(began), 100*time.Millisecond)
	})
}
