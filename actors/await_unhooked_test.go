package actors_test

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

// closureMailbox keeps its actor where no hooks can be attached.
type closureMailbox struct{ box func() actor.Mailbox }

func (m closureMailbox) PostUserMessage(message any)   { m.box().PostUserMessage(message) }
func (m closureMailbox) PostSystemMessage(message any) { m.box().PostSystemMessage(message) }
func (m closureMailbox) Start()                        { m.box().Start() }
func (m closureMailbox) UserMessageCount() int         { return m.box().UserMessageCount() }

func (m closureMailbox) RegisterHandlers(i actor.MessageInvoker, d actor.Dispatcher) {
	m.box().RegisterHandlers(i, d)
}

// unhookedActor spawns an actor with such a mailbox. It runs the functions that it is sent, and passes on results.
func unhookedActor(n *actorstest.Node) (*actor.PID, chan any) {
	results := make(chan any, 9)
	return n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case func(actor.Context):
			m(ctx)
		case *rma.Done, *rma.Orphaned, *actors.Answer:
			results <- m
		}
	}, actor.WithMailbox(func() actor.Mailbox {
		box := actor.Unbounded()()
		return closureMailbox{func() actor.Mailbox { return box }}
	}))), results
}

func TestRestartsAreSeenBehindAMailboxThatHidesItsActor(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		n := c.Node(0)
		e, region := exposed(t, c, slowSize)
		pool, err := n.NewPool(actors.PoolConfig{Limit: 1 << 20})
		require.NoError(t, err)
		pid, results := unhookedActor(n)
		slow := serving(c.Node(1), after(time.Second))
		for _, restart := range []bool{true, true, false} {
			buffer, err := pool.Lease(t.Context(), 1, rma.RemoteRead, actors.OwnedBy(pid))
			require.NoError(t, err)
			n.System.Root.Send(pid, func(ctx actor.Context) {
				ctx.Request(e.PID(), &rma.Put{ID: 1, Key: region.Key(), Data: make([]byte, slowSize)})
				require.NoError(t, n.AskAsync(t.Context(), slow, []byte{1}, ctx.Self(), nil))
				actors.Await(ctx, func(ctx context.Context) (any, error) { return n.Ask(ctx, slow, []byte{1}) },
					func(any, error) { results <- "continued" })
				if restart {
					panic("as requested")
				}
			})
			time.Sleep(10 * time.Second)
			if !restart {
				require.NoError(t, buffer.Err())
				require.IsType(t, new(rma.Done), <-results)
				require.Len(t, results, 2)
				return
			}
			require.ErrorContains(t, buffer.Err(), "restarted")
			require.Len(t, results, 1)
			require.IsType(t, new(rma.Orphaned), <-results)
		}
	})
}

func TestAnOwnerBehindSuchAMailboxKeepsItsBufferUntilItHasStopped(t *testing.T) {
	onCluster(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n := c.Node(0)
		pool, err := n.NewPool(actors.PoolConfig{Limit: 1 << 20})
		require.NoError(t, err)
		pid, _ := unhookedActor(n)
		n.System.Root.Send(pid, func(ctx actor.Context) {
			ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
				if _, ok := ctx.Message().(*actor.Stopping); ok {
					time.Sleep(time.Second)
				}
			}))
			ctx.Stop(ctx.Self())
		})
		time.Sleep(100 * time.Millisecond)
		buffer, err := pool.Lease(t.Context(), 1, rma.RemoteRead, actors.OwnedBy(pid))
		require.NoError(t, err)
		time.Sleep(500 * time.Millisecond)
		require.NoError(t, buffer.Err(), "the owner waits for its child")
		time.Sleep(time.Second)
		require.ErrorIs(t, buffer.Err(), actors.ErrReleased)
		_, left := n.System.ProcessRegistry.GetLocal("railyard-$life/" + pid.Id)
		require.False(t, left)
	})
}
