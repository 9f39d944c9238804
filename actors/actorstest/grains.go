package actorstest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/internal/nodeapi"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/snapshot"
)

const (
	// readyLimit is how long NewGrains waits for the nodes, which it looks at every readyPoll.
	readyLimit = time.Minute
	readyPoll  = 10 * time.Millisecond
)

// Grains describes the cluster that [NewGrains] starts. Set either Kinds or Join.
type Grains struct {
	// Members is the number of nodes that run grains, at least 1. They are numbered from 0.
	Members int
	// Clients is the number of nodes that only call grains. Their numbers follow those of the members.
	Clients int
	// Kinds are the kinds of each member.
	Kinds []*cluster.Kind
	// Join makes a node join, with [membership.Join] or the application's function around that. The node must become a client if its Index
	// is Members or more. cfg has all members as its Seeds, and a majority of them as its Quorum.
	Join func(n *Node, cfg membership.Config) error
}

// NewGrains is [New] for a cluster of grains with package membership. It returns when every node is ready and sees all members, and fails
// the test if that takes a minute. Outside synctest, each member takes a second to start.
//
//	c := actorstest.NewGrains(t, actorstest.Grains{Members: 3, Kinds: []*cluster.Kind{carts}})
//	total, err := grain.Ask[*Total](ctx, c.Node(0).Node, c.Node(0).Cluster(), "alice", "cart", &Add{Item: 7})
//
// A node joins at each of its starts, in its actors.Config.Setup: after the application's own, and before those of the option [Setup].
// [Cluster.Restart] does not wait for the others to admit it, since a fault may prevent that.
func NewGrains(t testing.TB, g Grains, opts ...Option) *Cluster {
	t.Helper()
	switch {
	case g.Members < 1 || g.Clients < 0:
		t.Fatalf("actorstest: %d members and %d clients: there must be at least 1 and 0", g.Members, g.Clients)
	case (len(g.Kinds) == 0) == (g.Join == nil):
		t.Fatalf("actorstest: set either Grains.Kinds or Grains.Join")
	}
	c := New(t, g.Members+g.Clients, append([]Option{func(o *options) { o.join = g.join }}, opts...)...)
	limit := time.Now().Add(readyLimit)
	for err := g.ready(c); err != nil; err = g.ready(c) {
		if time.Now().After(limit) {
			t.Fatalf("actorstest: the cluster is not ready after %v: %v", readyLimit, err)
		}
		time.Sleep(readyPoll)
	}
	return c
}

// Cluster returns protoactor's cluster on this incarnation, or nil if it has none.
func (n *Node) Cluster() *cluster.Cluster {
	c, _ := n.System.Extensions.Get(new(cluster.Cluster).ExtensionID()).(*cluster.Cluster)
	return c
}

func (g Grains) join(c *Cluster, n *Node) error {
	seeds := make([]string, g.Members)
	for member := range seeds {
		rails := make([]string, c.rails)
		for rail := range rails {
			rails[rail] = c.Address(member, rail)
		}
		seeds[member] = strings.Join(rails, ",")
	}
	cfg := membership.Config{Seeds: discovery.Static(seeds...), Quorum: g.Members/2 + 1}
	if g.Join == nil {
		var kinds []*cluster.Kind
		if n.Index < g.Members {
			kinds = g.Kinds
		}
		_, err := membership.Join(n.Node, "test", cfg, cluster.WithKinds(kinds...))
		return err
	}
	if err := g.Join(n, cfg); err != nil {
		return err
	}
	switch joined, member := n.Cluster(), n.Index < g.Members; {
	case joined == nil:
		return errors.New("Grains.Join has started no cluster")
	case member && len(joined.Config.Kinds) == 0:
		return errors.New("Grains.Join has given a member no kinds")
	case !member && len(joined.Config.Kinds) > 0:
		return errors.New("Grains.Join has given a client kinds")
	}
	return nil
}

// ready returns what the first node that is not ready lacks.
func (g Grains) ready(c *Cluster) error {
	for i := range g.Members + g.Clients {
		n := c.Node(i)
		hooks, up := nodeapi.Of(n.System), 0
		for _, m := range n.Snapshot().Members {
			if m.State == snapshot.MemberUp {
				up++
			}
		}
		switch status := hooks.Status(); {
		case !status.HasQuorum:
			return fmt.Errorf("node %d has no quorum: %s", i, status.NoQuorum)
		case up != g.Members:
			return fmt.Errorf("node %d sees %d of %d members", i, up, g.Members)
		case hooks.Unmet.Load():
			return fmt.Errorf("a member has not answered node %d", i)
		}
	}
	return nil
}
