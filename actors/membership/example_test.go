package membership_test

import (
	"context"
	"fmt"
	"log"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
)

func ExampleNew() {
	system := actors.NewSystem()
	var c *cluster.Cluster
	node, err := actors.Start(system, actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0")},
		Setup: func(node *actors.Node) error {
			// A cluster of three would list all of them, and have a Quorum of 2.
			provider, err := membership.New(node, membership.Config{Seeds: discovery.Static(node.Address()), Quorum: 1})
			if err != nil {
				return err
			}
			c = cluster.New(system, cluster.Configure("shop", provider, grain.Lookup(node), actors.ClusterRemote(node)))
			c.StartMember()
			return nil
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	state := node.Snapshot().Cluster
	fmt.Println(state.Members, state.HasQuorum)

	c.Shutdown(true)
	fmt.Println(node.Shutdown(context.Background()))
	// Output:
	// 1 true
	// <nil>
}
