//go:build promtool

package operations

import (
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
)

// members makes each node a member of a cluster with that quorum.
func members(t require.TestingT, quorum int) actorstest.Option {
	return actorstest.Setup(func(n *actorstest.Node) {
		provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static("node0-rail0:7400"), Quorum: quorum})
		require.NoError(t, err)
		c := cluster.New(n.System, cluster.Configure("shop", provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node)))
		c.StartMember()
	})
}
