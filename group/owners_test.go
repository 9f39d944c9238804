package group_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

type unlisted struct{ Step int }

// withOwners has a worker at node 0 whose pool fits two versions, and two nodes for owners.
func withOwners(t *testing.T, test func(*testing.T, *actorstest.Cluster, *observer.ObservedLogs)) {
	bubble.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		test(t, actorstest.New(t, 3, actorstest.Configure(func(i int, cfg *actors.Config) {
			if i > 0 {
				cfg.JSONTypes = map[string]any{"unlisted": unlisted{}}
				return
			}
			store := group.NewStore(actors.PoolConfig{Limit: 2 << 20})
			cfg.Kinds = map[string]*actor.Props{"worker": store.Kind(actor.PropsFromFunc(func(actor.Context) {}))}
			cfg.Logger = zap.New(core)
		})), logs)
	})
}

// newOwner starts a group, and returns a function that broadcasts a message with 1 MiB.
func newOwner(t *testing.T, c *actorstest.Cluster, node int) func(message any) error {
	n := c.Node(node).Node
	g, err := group.Start(n, group.Config{Kind: "worker", Addresses: []string{c.Node(0).Address()}})
	require.NoError(t, err)
	require.NoError(t, g.Wait(t.Context(), 1))
	region, err := n.Register(make([]byte, 1<<20), rma.RemoteRead)
	require.NoError(t, err)
	return func(message any) error { return g.Broadcast(t.Context(), message, n.Ref(region)) }
}

func TestAFullStoreNamesTheCrashedOwnerThatHoldsIt(t *testing.T) {
	withOwners(t, func(t *testing.T, c *actorstest.Cluster, _ *observer.ObservedLogs) {
		require.NoError(t, newOwner(t, c, 1)(nil))
		c.Kill(1)
		broadcast := newOwner(t, c, 2)
		require.NoError(t, broadcast(nil))
		err := broadcast(nil)
		require.ErrorContains(t, err, c.Node(1).Address())
		require.ErrorContains(t, err, "EndOnRefusal")
		time.Sleep(35 * time.Second)
		require.NoError(t, broadcast(nil))
	})
}

func TestAWorkerRefusesABroadcastsUnregisteredType(t *testing.T) {
	withOwners(t, func(t *testing.T, c *actorstest.Cluster, _ *observer.ObservedLogs) {
		require.ErrorContains(t, newOwner(t, c, 1)(unlisted{1}), actors.ErrUnknownType.Error())
	})
}
