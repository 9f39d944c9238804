// Minimal starts two nodes with two rails each, and sends one request from one to the other.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

func start() (*actor.RootContext, *actors.Node) {
	system := actor.NewActorSystem()
	node, err := actors.Start(system, actors.Config{
		Rails:  []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}, // one per NIC
		Secret: []byte("the same on every node"),
	})
	check(err)
	return system.Root, node
}

func main() {
	server, serverNode := start()
	client, clientNode := start()
	_, err := server.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if name, ok := ctx.Message().([]byte); ok {
			ctx.Respond(fmt.Appendf(nil, "Hello, %s!", name))
		}
	}), "greeter")
	check(err)

	reply, err := client.RequestFuture(actor.NewPID(serverNode.Address(), "greeter"), []byte("world"), 5*time.Second).Result()
	check(err)
	fmt.Printf("%s\n", reply)
	check(clientNode.Shutdown(context.Background()))
	check(serverNode.Shutdown(context.Background()))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
