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

func newSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.Default() }))
}

func start(system *actor.ActorSystem) *actors.Node {
	node, err := actors.Start(system, actors.Config{
		Rails:  []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}, // one per NIC
		Secret: []byte("the same on every node"),
	})
	check(err)
	return node
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn)
	system, regions := newSystem(), make(chan *rma.Region, 1)
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			region, err := actors.NodeOf(c).Register(make([]byte, 13), rma.RemoteWrite)
			check(err)
			regions <- region
			c.Respond(actors.NodeOf(c).Ref(region)) // a reference to memory travels like any other value
		}
	}), "board")
	check(err)
	server, client := start(system), start(newSystem()) // the actor exists before any message can arrive

	ctx := context.Background()
	ref, err := actors.Ask[rma.Ref](ctx, client, actor.NewPID(server.Address(), "board"), []byte("where?"))
	check(err)
	check(client.Put(ctx, ref, 0, []byte("Hello, world!"))) // straight into the server's memory, over any rail that works
	region := <-regions
	check(region.Revoke()) // from here on, no put can land
	fmt.Printf("%s\n", region.Bytes())
	check(client.Shutdown(ctx))
	check(server.Shutdown(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
