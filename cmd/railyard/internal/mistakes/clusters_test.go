package mistakes

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/remote"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
)

// clusters are the mistakes of a program with grains.
var clusters = []connectionMistake{
	{"A grain's identity and kind are swapped", func(s *site) {
		n := s.server(actors.Config{})
		c := s.cluster(n, actors.ClusterRemote(n.Node), "board")
		s.join(c)
		s.askGrain(n, c, "board", "weekly")
	}},
	{"A grain's kind is in Config.Kinds, and not in cluster.WithKinds", func(s *site) {
		n := s.server(actors.Config{Kinds: map[string]*actor.Props{"board": handling(func(actor.Context) {})}})
		c := s.cluster(n, actors.ClusterRemote(n.Node), "player")
		s.join(c)
		s.askGrain(n, c, "weekly", "board")
	}},
	{"grain.Ask runs before StartMember", func(s *site) {
		n := s.server(actors.Config{})
		s.askGrain(n, s.cluster(n, actors.ClusterRemote(n.Node), "board"), "weekly", "board")
	}},
	{"remote.Configure is left in place of ClusterRemote", func(s *site) {
		n := s.server(actors.Config{})
		remote.NewRemote(n.ActorSystem(), remote.Configure(loopback, 0))
		n.ActorSystem().ProcessRegistry.Address = loopback + ":1" // as the remote's Start does; that would race with the node's goroutines
		n.ActorSystem().EventStream.Publish(new(cluster.ClusterTopology))
		<-s.untilLogged(n, "a gRPC remote has replaced").Done()
		s.logs(n.log.FilterLevelExact(zap.WarnLevel))
	}},
	{"A copied configuration keeps Advertise", func(s *site) {
		first := s.server(actors.Config{})
		second := s.start(actors.Config{Advertise: first.Address()})
		third := s.start(actors.Config{})
		require.NoError(s.t, errorOf(first.Connect(s.t.Context(), third.Address())))
		require.NoError(s.t, errorOf(third.Connect(s.t.Context(), first.Address()))) // its end of the rail comes up a little later
		s.returns(s.t, errorOf(second.Connect(s.untilLogged(second, "no node found yet", "transport failed"), third.Address())))
	}},
}

func (s *site) cluster(n loggedNode, config *remote.Config, kind string) *cluster.Cluster {
	provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static(n.Address()), Quorum: 1})
	require.NoError(s.t, err)
	kinds := cluster.WithKinds(cluster.NewKind(kind, handling(func(c actor.Context) { c.Respond(hello) })))
	return cluster.New(n.ActorSystem(), cluster.Configure("scores", provider, grain.Lookup(n.Node), config, kinds))
}

func (s *site) join(c *cluster.Cluster) {
	c.StartMember()
	s.t.Cleanup(func() { c.Shutdown(true) })
	require.Eventually(s.t, func() bool { return c.MemberList.Length() == 1 }, time.Minute, 10*time.Millisecond)
}

func (s *site) askGrain(n loggedNode, c *cluster.Cluster, identity, kind string) {
	ctx, done := context.WithTimeout(s.t.Context(), 2*time.Second)
	defer done()
	s.returns(s.t, errorOf(grain.Ask[[]byte](ctx, n.Node, c, identity, kind, hello)))
}
