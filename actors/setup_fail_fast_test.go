package actors_test

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// aroundSetup runs a test on five nodes. restart starts node 0 again with a Config.Setup.
func aroundSetup(t *testing.T, test func(t *testing.T, c *actorstest.Cluster, restart func(setup func(*actors.Node)))) {
	bubble.Test(t, func(t *testing.T) {
		var next func(*actors.Node) error
		c := actorstest.New(t, 5, actorstest.Links(time.Millisecond, 0), actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Setup = next
		}))
		test(t, c, func(setup func(*actors.Node)) {
			next = func(n *actors.Node) error {
				setup(n)
				return spawnAs(n, "echo", onBytes(respond))
			}
			c.Restart(0)
		})
	})
}

// requirePassedOver checks that a call, a spawn and a dial with FailFast fail soon, and have not run.
func requirePassedOver(t *testing.T, caller *actorstest.Node, to *actor.PID) {
	t.Helper()
	ctx := actors.FailFast(within(t, time.Second))
	requireNotRun(t, errorOf(caller.Ask(ctx, to, []byte{})), rma.ErrNoRoute)
	requireNotRun(t, errorOf(caller.Spawn(ctx, to.Address, "kind")), rma.ErrNoRoute)
	requireNotRun(t, errorOf(caller.Dial(ctx, to.Address, "service")), rma.ErrNoRoute)
	require.NoError(t, ctx.Err())
}

func TestFailFastPassesACrashedNodeAndThenItsSetup(t *testing.T) {
	aroundSetup(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node))) {
		client, registry, newcomer, echo := c.Node(1), c.Node(2), c.Node(3), c.Node(0).PID("echo")
		_, ref := referred(t, c.Node(0), 8, readWrite)
		require.NoError(t, client.Put(t.Context(), ref, 0, []byte{1}))
		passesOver := func() {
			time.Sleep(time.Second)
			ctx := actors.FailFast(within(t, time.Second))
			requireNotRun(t, client.Put(ctx, ref, 0, []byte{1}), rma.ErrNoRoute)
			requireNotRun(t, client.Get(ctx, ref, 0, []byte{1}), rma.ErrNoRoute)
			require.NoError(t, ctx.Err())
			requirePassedOver(t, client, echo)
			requirePassedOver(t, newcomer, echo)
		}
		c.Kill(0)
		passesOver()
		restart(func(n *actors.Node) {
			passesOver()
			call := n.ActorSystem().Root.RequestFuture(serving(registry, after(5*time.Second)), []byte{}, time.Minute)
			time.Sleep(2 * time.Second)
			for _, caller := range []*actorstest.Node{client, registry, newcomer} {
				requirePassedOver(t, caller, echo)
			}
			require.NoError(t, call.Wait())
		})
		time.Sleep(linkDelay)
		for _, caller := range []*actorstest.Node{client, registry, newcomer} {
			require.NoError(t, errorOf(caller.Ask(actors.FailFast(t.Context()), echo, []byte{})))
		}
	})
}

func TestFailFastReachesANodeThatHasJustRegistered(t *testing.T) {
	aroundSetup(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node))) {
		result, echo := make(chan error, 1), c.Node(0).PID("echo")
		registry := serving(c.Node(1), func(ctx actor.Context, b []byte) {
			ctx.Respond(b)
			result <- errorOf(actors.NodeOf(ctx).Ask(actors.FailFast(context.Background()), echo, b))
		})
		restart(func(n *actors.Node) { require.NoError(t, errorOf(n.Ask(t.Context(), registry, []byte{}))) })
		require.NoError(t, <-result)
	})
}

// Two bystanders have a message for the starting node. They must keep it, since Setup may yet fail.
func TestOnlyTheNodeThatAnswersSetupConnects(t *testing.T) {
	for name, relay := range map[string]func(t *testing.T, ctx actor.Context, third *actorstest.Node, ref rma.Ref){
		"it replies": func(_ *testing.T, ctx actor.Context, third *actorstest.Node, _ rma.Ref) {
			ctx.Forward(serving(third, respond))
		},
		"it gets": func(t *testing.T, ctx actor.Context, third *actorstest.Node, ref rma.Ref) {
			assert.NoError(t, third.Get(t.Context(), ref, 0, make([]byte, 8)))
			ctx.Respond(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			aroundSetup(t, func(t *testing.T, c *actorstest.Cluster, restart func(func(*actors.Node))) {
				registry := serving(c.Node(1), func(ctx actor.Context, ref []byte) {
					time.Sleep(3 * time.Second)
					relay(t, ctx, c.Node(2), ref)
				})
				var waiting []actor.Future
				restart(func(n *actors.Node) {
					for _, bystander := range []int{3, 4} {
						waiting = append(waiting, c.Node(bystander).System.Root.RequestFuture(actor.NewPID(n.Address(), "echo"), []byte{}, time.Minute))
					}
					region, err := n.Register(make([]byte, 8), rma.RemoteRead)
					require.NoError(t, err)
					require.NoError(t, errorOf(n.Ask(within(t, 4*time.Second), registry, []byte(n.Ref(region)))))
					time.Sleep(2 * time.Second)
					require.Len(t, n.Snapshot().Endpoints, 2)
				})
				began := time.Now()
				for _, future := range waiting {
					require.NoError(t, future.Wait())
				}
				require.Less(t, time.Since(began), 1500*time.Millisecond)
			})
		})
	}
}
