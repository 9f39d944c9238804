// Minimal starts two nodes with two rails each. One calls an actor on the other, and puts a greeting into its memory.
package main

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// start starts a node. setup runs once that has its address, and before any peer's message arrives.
func start(setup func(*actors.Node) error) *actors.Node {
	system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.Default() }))
	node, err := actors.Start(system, actors.Config{
		Rails:  []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}, // one per NIC
		Secret: []byte("the same on every node"),
		Setup:  setup,
	})
	check(err)
	return node
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	var region *rma.Region
	server := start(func(node *actors.Node) (err error) {
		region, err = node.Register(make([]byte, 13), rma.RemoteWrite)
		if err != nil {
			return err
		}
		_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				c.Respond(node.Ref(region)) // a reference to memory travels like any other value
			}
		}), "board")
		return err
	})
	client := start(nil)

	ctx := context.Background()
	ref, err := actors.Ask[rma.Ref](ctx, client, actor.NewPID(server.Address(), "board"), []byte("where?"))
	check(err)
	check(client.Put(ctx, ref, 0, []byte("Hello, world!"))) // straight into the server's memory, over any rail that works
	check(region.Revoke())                                  // from here on, no put can land
	fmt.Printf("%s\n", region.Bytes())
	check(client.Shutdown(ctx))
	check(server.Shutdown(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
