package actors_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

const (
	shortOutage = 2 * time.Second
	linkDelay   = 10 * time.Millisecond
)

// onNodes runs a test in virtual time, on n nodes with slow links.
func onNodes(t *testing.T, n int, change func(*actors.Config), test func(t *testing.T, c *actorstest.Cluster)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		test(t, actorstest.New(t, n, actorstest.Links(linkDelay, 10<<20), actorstest.Configure(func(_ int, c *actors.Config) {
			if c.Window, c.MaxMessage, c.OutageLimit = smallWindow, 700<<10, shortOutage; change != nil {
				change(c)
			}
		})))
	})
}

// onCluster is onNodes, with node 0 connected to all others.
func onCluster(t *testing.T, n int, change func(*actors.Config), test func(t *testing.T, c *actorstest.Cluster)) {
	t.Helper()
	onNodes(t, n, change, func(t *testing.T, c *actorstest.Cluster) {
		for i := 1; i < n; i++ {
			_, err := c.Node(0).Connect(t.Context(), c.Node(i).Address())
			require.NoError(t, err)
		}
		time.Sleep(time.Second) // for the second rail
		test(t, c)
	})
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, done := context.WithTimeout(t.Context(), d)
	t.Cleanup(done)
	return ctx
}

// received spawns an actor that passes on its messages of type T.
func received[T any](n *actorstest.Node, opts ...actor.PropsOption) (*actor.PID, chan T) {
	got := make(chan T, 1024)
	return n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(T); ok {
			got <- m
		}
	}, opts...)), got
}

// sessionEnds are the ways in which node 0's session with node 1 ends, with the cause that node 0 reports.
var sessionEnds = map[string]struct {
	end   func(c *actorstest.Cluster)
	cause error
}{
	"outage":        {func(c *actorstest.Cluster) { c.Partition(1) }, rma.ErrEndpointDown},
	"peer restarts": {func(c *actorstest.Cluster) { c.Restart(1) }, rma.ErrPeerRestarted},
	"peer leaves":   {func(c *actorstest.Cluster) { _ = c.Stop(1) }, rma.ErrEndpointDown},
	"own shutdown":  {func(c *actorstest.Cluster) { _ = c.Node(0).Shutdown(context.Background()) }, rma.ErrShutdown},
}

func TestUnansweredRequestIsUnknownWhenItsSessionEnds(t *testing.T) {
	for name, how := range sessionEnds {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				root, mute := c.Node(0).System.Root, serving(c.Node(1), func(actor.Context, []byte) {})
				f, piped := root.RequestFuture(mute, []byte{1}, time.Hour), root.RequestFuture(mute, []byte{1}, time.Hour)
				pid, errs := received[error](c.Node(0))
				piped.PipeTo(pid)
				time.Sleep(time.Second)
				how.end(c)
				for _, err := range []error{f.Wait(), <-errs} {
					require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
					require.ErrorIs(t, err, how.cause)
					require.NotErrorIs(t, err, actor.ErrDeadLetter)
				}
			})
		})
	}
}

func TestRequestingActorLearnsWhetherItsRequestMayHaveRun(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		a, target := c.Node(0), serving(c.Node(1), respond)
		client, got := received[any](a)
		<-got // Started
		c.Partition(1)
		a.System.Root.RequestWithCustomSender(target, []byte{1}, client)
		report, ok := (<-got).(*actors.MessageUndelivered)
		require.True(t, ok)
		require.ErrorIs(t, report.Cause, rma.ErrOutcomeUnknown)
		a.System.Root.RequestWithCustomSender(target, []byte{2}, client) // there is no session for this one
		require.IsType(t, &actor.DeadLetterResponse{}, <-got)
	})
}

// forwarded sends a request from node 0 through node 1 to an actor at node 2 that answers after 10 s.
func forwarded(c *actorstest.Cluster) actor.Future {
	worker := serving(c.Node(2), func(ctx actor.Context, b []byte) {
		sender, root := ctx.Sender(), ctx.ActorSystem().Root
		time.AfterFunc(10*time.Second, func() { root.Send(sender, b) })
	})
	gateway := serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Forward(worker) })
	return c.Node(0).System.Root.RequestFuture(gateway, []byte{1}, time.Hour)
}

func TestForwardedRequestOutlivesItsGateway(t *testing.T) {
	for name, how := range sessionEnds {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
				f := forwarded(c)
				time.Sleep(time.Second)
				if how.end(c); name == "own shutdown" {
					require.ErrorIs(t, f.Wait(), rma.ErrOutcomeUnknown)
					require.ErrorIs(t, f.Wait(), rma.ErrShutdown)
				} else {
					require.NoError(t, f.Wait())
				}
			})
		})
	}
}

func TestGatewayReportsWhetherItsForwardMayHaveRun(t *testing.T) {
	onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
		_, err := c.Node(1).Connect(t.Context(), c.Node(2).Address())
		require.NoError(t, err)
		c.Partition(2)
		require.ErrorIs(t, forwarded(c).Wait(), rma.ErrOutcomeUnknown, "it left the gateway")
		require.ErrorIs(t, forwarded(c).Wait(), actor.ErrDeadLetter, "the gateway has no session for it")
	})
}

// fill sends to a stuck actor until it has no credit left.
func fill(t *testing.T, from *actorstest.Node, to *actor.PID) {
	for from.Send(within(t, time.Second), to, make([]byte, 16<<10)) == nil {
	}
}

func TestRequestTimesOutWhileWaitingForCredit(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		gate, requests := make(chan struct{}), new(atomic.Int64)
		a, slow := c.Node(0), serving(c.Node(1), func(ctx actor.Context, _ []byte) {
			if <-gate; ctx.Sender() != nil {
				requests.Add(1)
			}
		})
		fill(t, a, slow)
		for range 20 { // the patience of later sends must not shrink either
			began := time.Now()
			err := a.System.Root.RequestFuture(slow, make([]byte, 16<<10), 200*time.Millisecond).Wait()
			assert.ErrorIs(t, err, actor.ErrTimeout)
			assert.Equal(t, 200*time.Millisecond, time.Since(began))
		}
		close(gate)
		time.Sleep(time.Minute)
		require.Zero(t, requests.Load(), "requests that were sent after their timeout")
	})
}

func TestSendToFullLocalMailboxEndsWithItsContext(t *testing.T) {
	onCluster(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		gate, a := make(chan struct{}), c.Node(0)
		var got, accepted atomic.Int64
		pid := serving(a, func(actor.Context, []byte) { <-gate; got.Add(1) }, actor.WithMailbox(actor.Bounded(4)))
		began := time.Now()
		var senders sync.WaitGroup
		for range 20 {
			senders.Go(func() {
				if err := a.Send(within(t, time.Second), pid, []byte{1}); err == nil {
					accepted.Add(1)
				} else {
					assert.ErrorIs(t, err, rma.ErrWindowFull)
				}
			})
		}
		senders.Wait()
		assert.Equal(t, time.Second, time.Since(began))
		close(gate)
		synctest.Wait()
		require.EqualValues(t, 5, accepted.Load(), "one in Receive, and a full mailbox")
		require.Equal(t, accepted.Load(), got.Load())
	})
}

func TestSecondShutdownEndsWithItsOwnContext(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		a := c.Node(0)
		c.Partition(1)
		a.System.Root.Send(c.Node(1).PID("nobody"), []byte{1})
		go func() { _ = a.Shutdown(context.Background()) }()
		synctest.Wait()
		began := time.Now()
		require.ErrorIs(t, a.Shutdown(within(t, 50*time.Millisecond)), context.DeadlineExceeded)
		require.Equal(t, 50*time.Millisecond, time.Since(began))
	})
}

// A future that is piped to a full mailbox blocks whoever completes it. That must not be the endpoint.
func TestFailingAPipedFutureDoesNotHoldUpTheSessionsEnd(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		a, gate := c.Node(0), make(chan struct{})
		defer close(gate)
		blocking := a.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(error); ok {
				<-gate
			}
		}, actor.WithDispatcher(actor.NewSynchronizedDispatcher(1))))
		mute := serving(c.Node(1), func(actor.Context, []byte) {})
		a.System.Root.RequestFuture(mute, []byte{1}, time.Hour).PipeTo(blocking)
		time.Sleep(time.Second)
		require.NoError(t, a.Shutdown(within(t, time.Minute)))
	})
}
