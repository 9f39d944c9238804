// Minimal starts two nodes with two rails each. One calls an actor on the other, and reads a greeting from its memory.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// serve lets peers read some memory, and starts an actor that hands out a reference to it.
func serve(node *actors.Node) error {
	region, err := node.Register([]byte("Hello, world!"), rma.RemoteRead)
	check(err)
	_, err = node.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			c.Respond(node.Ref(region))
		}
	}), "board")
	return err
}

func main() {
	rails := []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")} // on real hosts, one address for each NIC
	server, err := actors.Start(actors.NewSystem(), actors.Config{Rails: rails, Setup: serve})
	check(err)
	client, err := actors.Start(actors.NewSystem(), actors.Config{Rails: rails})
	check(err)

	ctx := context.Background()
	ref, err := actors.Ask[rma.Ref](ctx, client, actor.NewPID(server.Address(), "board"), []byte("where?"))
	check(err)
	text := make([]byte, ref.Len())
	check(client.Get(ctx, ref, 0, text)) // straight from the server's memory, over any rail that works
	fmt.Printf("%s\n", text)
	check(client.Shutdown(ctx))
	check(server.Shutdown(ctx))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
