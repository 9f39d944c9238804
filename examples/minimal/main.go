// Minimal is the README's program. It starts two nodes with two rails each, and one calls an actor on the other.
//
//nolint:errcheck // docs/guides/server.md shows what a real process does with the error of Shutdown
package main

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

func main() {
	system := actors.NewSystem()
	must(system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if name, ok := c.Message().([]byte); ok {
			c.Respond(fmt.Appendf(nil, "Hello, %s!", name))
		}
	}), "greeter"))

	ctx := context.Background()
	cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}} // on real hosts, one for each NIC
	server, client := must(actors.Start(system, cfg)), must(actors.Start(actors.NewSystem(), cfg))
	defer server.Shutdown(ctx)
	defer client.Shutdown(ctx)

	greeter := actor.NewPID(server.Address(), "greeter")
	fmt.Printf("%s\n", must(actors.Ask[[]byte](ctx, client, greeter, []byte("world")))) // Hello, world!
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
