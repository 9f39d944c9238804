package memberlist_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/discovery"
	"railyard/discovery/memberlist"
	"railyard/internal/support/bubble"
)

// Gossip loses its cable, and the rails do not. The keeper drops a peer only when that leaves, or stops responding over the
// rails too.
func TestKeeperKeepsAPeerThatOnlyGossipHasLost(t *testing.T) {
	bubble.Test(t, keeperKeepsAPeerThatOnlyGossipHasLost)
}

func keeperKeepsAPeerThatOnlyGossipHasLost(t *testing.T) {
	nodes, cable := actorstest.New(t, 3), new(partition)
	var lists []*memberlist.Finder
	var seeds []string
	for i, side := range []int{0, 1, 0} {
		lists = append(lists, cable.join(t, nodes.Address(i, 0), side, seeds...))
		seeds = append(seeds, lists[i].Bound())
	}
	defer leaveAll(lists[:2]...)
	keeper, err := discovery.Keep(discovery.Config{Node: nodes.Node(0), Finder: lists[0], Interval: 10 * time.Millisecond})
	require.NoError(t, err)
	defer keeper.Close()
	hasPeers := func(n int) func() bool { return func() bool { return len(keeper.Peers()) == n } }
	require.Eventually(t, hasPeers(2), patience, time.Millisecond)

	require.NoError(t, lists[2].Leave(patience))
	require.Eventually(t, hasPeers(1), patience, time.Millisecond)
	cable.on.Store(true)
	eachFinds(t, 1, lists[0])
	require.Never(t, hasPeers(0), 200*time.Millisecond, time.Millisecond)

	nodes.Partition(1)
	require.Eventually(t, hasPeers(0), 10*time.Second, time.Millisecond, "long before the session ends")
	nodes.Heal()
	require.Eventually(t, hasPeers(1), patience, time.Millisecond)
	require.NoError(t, nodes.Stop(1))
	require.Eventually(t, hasPeers(0), patience, time.Millisecond)
}
