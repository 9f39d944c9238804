package actors_test

import (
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
)

// Protoactor registers a name before the mailbox can run, and a peer cannot know when SpawnNamed returns.
func TestMessagesWaitForAnActorThatIsBeingSpawned(t *testing.T) {
	mailboxes := map[string]actor.MailboxProducer{
		"unbounded": actor.Unbounded(), "bounded": actor.Bounded(4), "dropping": actor.BoundedDropping(4), "ours": actors.Mailbox(),
	}
	ask := func(t *testing.T, from *actorstest.Node, to *actor.PID) {
		t.Helper()
		reply, err := from.Ask(t.Context(), to, []byte("hello"))
		require.NoError(t, err)
		require.Equal(t, []byte("hello"), reply)
	}
	senders := map[string]func(*testing.T, *actorstest.Cluster, *actor.PID){
		"remote call": func(t *testing.T, c *actorstest.Cluster, to *actor.PID) { ask(t, c.Node(0), to) },
		"local call":  func(t *testing.T, c *actorstest.Cluster, to *actor.PID) { ask(t, c.Node(1), to) },
		"watch and stop": func(t *testing.T, c *actorstest.Cluster, to *actor.PID) {
			require.NoError(t, c.Node(0).System.Root.StopFuture(to).Wait())
			_, alive := c.Node(1).System.ProcessRegistry.GetLocal(to.Id)
			require.False(t, alive)
		},
	}
	for kind, mailbox := range mailboxes {
		for name, send := range senders {
			t.Run(kind+"/"+name, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := actorstest.New(t, 2)
					props := actor.PropsFromFunc(func(ctx actor.Context) {
						if m, ok := ctx.Message().([]byte); ok {
							ctx.Respond(m)
						}
					}, actor.WithMailbox(mailbox), actor.WithOnInit(func(actor.Context) { time.Sleep(time.Second + 1) }))
					go func() {
						_, err := c.Node(1).System.Root.SpawnNamed(props, "slow")
						assert.NoError(t, err)
					}()
					synctest.Wait()
					began := time.Now()
					send(t, c, c.Node(1).PID("slow"))
					require.InDelta(t, 1, time.Since(began).Seconds(), 0.1)
				})
			})
		}
	}
}

// A spawn that panics leaves its name registered, with a mailbox that never runs.
func TestTheWaitForAFailedSpawnEndsWithTheSystem(t *testing.T) {
	senders := map[string]func(*actor.RootContext, *actor.PID){
		"user message":   func(root *actor.RootContext, to *actor.PID) { root.Send(to, []byte("hello")) },
		"system message": (*actor.RootContext).Stop,
	}
	for name, send := range senders {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { // it fails if a goroutine is left waiting
				c := actorstest.New(t, 2)
				props := actor.PropsFromFunc(func(actor.Context) { t.Error("the actor ran") },
					actor.WithOnInit(func(actor.Context) { panic("bad configuration") }))
				require.Panics(t, func() { _, _ = c.Node(1).System.Root.SpawnNamed(props, "failed") })
				send(c.Node(0).System.Root, c.Node(1).PID("failed"))
				time.Sleep(time.Second)
			})
		})
	}
}

func TestTheTestKitStopsAnActorThatIsBeingSpawned(t *testing.T) {
	var stopped atomic.Bool
	bubble.Test(t, func(t *testing.T) {
		props := actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Stopped); ok {
				stopped.Store(true)
			}
		}, actor.WithOnInit(func(actor.Context) { time.Sleep(time.Second + 1) }))
		go actorstest.New(t, 1).Node(0).System.Root.Spawn(props)
		synctest.Wait()
	})
	require.True(t, stopped.Load())
}
