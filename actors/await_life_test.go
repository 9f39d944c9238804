package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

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

// Open Awaits take neither credit nor any of the budget.
func TestLargeLongPollsGetTheMessageThatEndsThem(t *testing.T) {
	limits := func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = 1<<20, 256<<10, 8<<20 }
	onCluster(t, 2, limits, func(t *testing.T, c *actorstest.Cluster) {
		const polls = 80 // ten windows, and more than the budget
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
