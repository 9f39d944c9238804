package discovery_test

import (
	"context"
	"fmt"
	"time"

	"railyard/actors"
	"railyard/discovery"
	"railyard/rail"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func startNode() *actors.Node {
	node, err := actors.Start(actors.NewSystem(), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	check(err)
	return node
}

// A keeper connects to the nodes that its finder lists, and notices when one of them leaves.
func ExampleKeep() {
	first, second, home := startNode(), startNode(), startNode()
	keeper, err := discovery.Keep(discovery.Config{Node: home, Finder: discovery.Static(first.Address(), second.Address())})
	check(err)
	waitFor := func(peers int) {
		for len(keeper.Peers()) != peers {
			time.Sleep(10 * time.Millisecond)
		}
		fmt.Println("connected peers:", peers)
	}

	waitFor(2)
	check(first.Shutdown(context.Background()))
	waitFor(1)

	keeper.Close() // before its node stops
	check(home.Shutdown(context.Background()))
	check(second.Shutdown(context.Background()))
	// Output:
	// connected peers: 2
	// connected peers: 1
}
