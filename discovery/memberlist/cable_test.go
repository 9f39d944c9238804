package memberlist_test

import (
	"io"
	"log"
	"testing"
	"time"

	hashicorp "github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/discovery"
	"railyard/discovery/memberlist"
	"railyard/internal/support/testenv"
)

// Gossip loses its cable, and the rails do not. The keeper drops a peer only when that leaves, or stops responding over the
// rails too.
func TestKeeperKeepsAPeerThatOnlyGossipHasLost(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	nodes, cable := actorstest.New(t, 3), new(partition)
	var lists []*memberlist.Finder
	var seeds []string
	for i, side := range []int{0, 1, 0} {
		transport, err := hashicorp.NewNetTransport(&hashicorp.NetTransportConfig{BindAddrs: []string{"127.0.0.1"}, Logger: log.New(io.Discard, "", 0)})
		require.NoError(t, err)
		list, err := memberlist.Join(memberlist.Config{Node: nodes.Address(i, 0), Bind: "127.0.0.1:0", Seeds: seeds, Secret: []byte(t.Name()),
			Change: func(c *hashicorp.Config) { cable.configure(c, transport, side) }})
		require.NoError(t, err)
		cable.sides.Store(list.Bound(), side)
		lists = append(lists, list)
		seeds = append(seeds, list.Bound())
	}
	defer func() {
		for _, list := range lists[:2] {
			_ = list.Leave(time.Millisecond) // it has nobody to tell
		}
	}()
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
	require.Eventually(t, hasPeers(0), 20*time.Second, time.Millisecond, "long before the session ends")
	nodes.Heal()
	require.Eventually(t, hasPeers(1), patience, time.Millisecond)
	require.NoError(t, nodes.Stop(1))
	require.Eventually(t, hasPeers(0), patience, time.Millisecond)
}
