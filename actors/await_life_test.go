package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
)

func until(gate <-chan struct{}) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) {
		select {
		case <-gate:
		case <-ctx.Done():
		}
		return 0, nil
	}
}

func hiddenMailbox() actor.Mailbox {
	box := actor.Unbounded()()
	return closureMailbox{func() actor.Mailbox { return box }}
}

func TestOpenAwaitsKeepTheirMessagesInTheBudget(t *testing.T) {
	const budget, large, small = 16 << 20, 128 << 10, 3 << 10
	plain := func(mailbox actor.MailboxProducer) func(actor.ReceiveFunc) *actor.Props {
		return func(f actor.ReceiveFunc) *actor.Props { return actor.PropsFromFunc(f, actor.WithMailbox(mailbox)) }
	}
	pool := func(f actor.ReceiveFunc) *actor.Props { return router.NewRoundRobinPool(3, actor.WithFunc(f)) }
	limits := func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = 2<<20, 2*large, budget }
	for name, tc := range map[string]struct {
		props              func(actor.ReceiveFunc) *actor.Props
		actors, size, most int
		stop               bool
	}{
		"default":        {plain(actor.Unbounded()), 1, large, budget, false},
		"own mailbox":    {plain(actors.Mailbox()), 1, large, budget, false},
		"bounded":        {plain(actor.Bounded(4)), 1, large, budget, false},
		"pool":           {pool, 1, large, budget, false},
		"actor stops":    {plain(actor.Unbounded()), 1, large, budget, true},
		"many actors":    {plain(actor.Unbounded()), 400, large, budget + budget/2, false},
		"small messages": {plain(actor.Unbounded()), 1, small, 2 * budget, false},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, limits, func(t *testing.T, c *actorstest.Cluster) {
				gate, from, at := make(chan struct{}), c.Node(0), c.Node(1)
				props := tc.props(func(c actor.Context) {
					if _, ok := c.Message().(*wrapperspb.BytesValue); ok { // the memory passes from one Await to the next, and counts once
						actors.Await(c, func(context.Context) (int, error) { return 0, nil }, func(int, error) {
							actors.Await(c, until(gate), func(int, error) {})
							actors.Await(c, until(gate), func(int, error) {})
						})
					}
				})
				var pids []*actor.PID
				for range tc.actors {
					pids = append(pids, at.System.Root.Spawn(props))
				}
				sent, block := 0, wrapperspb.Bytes(make([]byte, tc.size))
				send := func() error { return from.Send(within(t, time.Second), at.PID(pids[sent/tc.size%len(pids)].Id), block) }
				for sent <= 2*tc.most && send() == nil {
					sent += tc.size
				}
				require.Less(t, sent, tc.most)
				require.Greater(t, sent, tc.most/3)
				require.Greater(t, at.Memory().Messages, uint64(budget/4))
				if tc.actors == 1 {
					require.NoError(t, errorOf(from.Ask(within(t, time.Second), serving(at, respond), make([]byte, large))), "another actor")
				}
				if tc.stop {
					at.System.Root.Stop(pids[0])
				} else {
					close(gate)
				}
				time.Sleep(time.Second)
				require.Zero(t, at.Memory().Messages)
				require.NoError(t, send())
			})
		})
	}
}

// Open Awaits take no credit, and a small message passes an actor that they have paused.
func TestLargeLongPollsGetTheMessageThatEndsThem(t *testing.T) {
	limits := func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = 1<<20, 256<<10, 32<<20 }
	onCluster(t, 2, limits, func(t *testing.T, c *actorstest.Cluster) {
		const polls = 80 // ten windows, and a third of the budget
		var ended atomic.Int32
		news := make(chan struct{})
		to := serving(c.Node(1), func(c actor.Context, b []byte) {
			if len(b) == 1 {
				close(news)
			} else {
				actors.Await(c, until(news), func(int, error) { ended.Add(1) })
			}
		})
		for range polls {
			c.Node(0).System.Root.Send(to, make([]byte, 128<<10))
		}
		time.Sleep(10 * time.Second)
		require.NoError(t, c.Node(0).Send(within(t, time.Second), to, []byte{1}))
		time.Sleep(time.Second)
		require.EqualValues(t, polls, ended.Load())
	})
}

func TestSmallLongPollsGetTheMessageThatEndsThem(t *testing.T) {
	const polls = 5000
	onCluster(t, 2, func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = 256<<10, 64<<10, 4<<20 }, func(t *testing.T, c *actorstest.Cluster) {
		var ended atomic.Int32
		news := make(chan struct{})
		to := serving(c.Node(1), func(c actor.Context, b []byte) {
			if len(b) == 1 {
				close(news)
			} else {
				actors.Await(c, until(news), func(int, error) { ended.Add(1) })
			}
		})
		for range polls {
			require.NoError(t, c.Node(0).Send(within(t, time.Second), to, make([]byte, 200)))
		}
		require.NoError(t, c.Node(0).Send(within(t, time.Second), to, []byte{1}))
		time.Sleep(time.Second)
		require.EqualValues(t, polls, ended.Load())
	})
}

// A continuation that is ready runs before the backlog, and so before a PoisonPill. It takes no slot of a bounded mailbox.
func TestContinuationsDoNotQueueBehindMessages(t *testing.T) {
	for _, mailbox := range []actor.MailboxProducer{actor.Unbounded(), actor.BoundedDropping(16), actors.Mailbox(), hiddenMailbox} {
		onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
			const messages = 14
			root, continued := c.Node(0).System.Root, 0
			pid := root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
				if _, ok := c.Message().(int); ok {
					for range 3 {
						actors.Await(c, func(context.Context) (int, error) { return 0, nil }, func(int, error) { continued++ })
					}
					time.Sleep(time.Millisecond)
				}
			}, actor.WithMailbox(mailbox)))
			for i := range messages {
				root.Send(pid, i)
			}
			require.NoError(t, root.PoisonFuture(pid).Wait())
			require.Equal(t, 3*messages, continued)
		})
	}
}

func TestFailingContinuationsBehindAMailboxThatHidesItsActor(t *testing.T) {
	for directive, want := range map[actor.Directive]int{actor.RestartDirective: 1, actor.ResumeDirective: 5} {
		onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
			var continued atomic.Int32
			root, outage := c.Node(0).System.Root, make(chan struct{})
			strategy := actor.NewOneForOneStrategy(10, time.Second, func(any) actor.Directive { time.Sleep(time.Millisecond); return directive })
			pid := root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
				if _, ok := c.Message().(int); ok {
					actors.Await(c, until(outage), func(int, error) {
						continued.Add(1)
						panic("as requested")
					})
				}
			}, actor.WithMailbox(hiddenMailbox), actor.WithGuardian(strategy)))
			for i := range 5 {
				root.Send(pid, i)
			}
			synctest.Wait()
			close(outage)
			time.Sleep(time.Second)
			require.EqualValues(t, want, continued.Load())
		})
	}
}

func TestAwaitDuringASpawnContinuesAfterIt(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		var continued atomic.Bool
		c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}, actor.WithOnInit(func(c actor.Context) {
			actors.Await(c, func(context.Context) (int, error) { return 0, nil }, func(int, error) { continued.Store(true) })
			time.Sleep(time.Second + 1)
		})))
		time.Sleep(time.Second)
		require.True(t, continued.Load())
	})
}

// The hooks give such an actor a decorated context. That must not show.
func TestAnActorThatKeepsARequestForwardsAsBefore(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, got := c.Node(0), make(chan any, 8)
		sink, _ := n.System.ProcessRegistry.Add(recorder(got), "sink")
		pid := n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case int:
				c.(actor.Supervisor).StopChildren(c.Spawn(actor.PropsFromFunc(func(actor.Context) {})))
				c.Forward(sink)
			case *actor.Terminated:
				c.Forward(sink) // protoactor refuses
			}
		}))
		require.Error(t, errorOf(n.Ask(within(t, time.Second), pid, marked)))
		n.System.Root.Send(pid, 7)
		synctest.Wait()
		require.Len(t, got, 1)
		require.Equal(t, 7, <-got)
	})
}

// recorder is a process that shows its messages as they were posted.
type recorder chan any

func (r recorder) SendUserMessage(_ *actor.PID, message any) { r <- message }
func (recorder) SendSystemMessage(*actor.PID, any)           {}
func (recorder) Stop(*actor.PID)                             {}

func TestAnswerForAStoppedActorDoesNotReachItsSuccessor(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, answers := c.Node(0), make(chan *actors.Answer, 1)
		slow := serving(n, after(time.Second))
		props := actor.PropsFromFunc(func(c actor.Context) {
			if a, ok := c.Message().(*actors.Answer); ok {
				answers <- a
			}
		})
		first, err := n.System.Root.SpawnNamed(props, "asker")
		require.NoError(t, err)
		require.NoError(t, n.System.Root.StopFuture(first).Wait())
		require.NoError(t, n.AskAsync(t.Context(), slow, marked, first, nil))
		_, err = n.System.Root.SpawnNamed(props, "asker")
		require.NoError(t, err)
		time.Sleep(2 * time.Second)
		require.Empty(t, answers)
	})
}
