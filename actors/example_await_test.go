package actors_test

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

// An actor fetches the memory that a request refers to. It can handle other messages while the get is in flight.
func ExampleAwait() {
	reader := actor.PropsFromFunc(func(c actor.Context) {
		ref, ok := c.Message().(rma.Ref)
		if !ok {
			return
		}
		node := actors.NodeOf(c)
		actors.Await(c, func(ctx context.Context) ([]byte, error) { // in a goroutine, so it must not touch the actor's state
			text := make([]byte, ref.Len())
			err := node.Get(ctx, ref, 0, text)
			return text, err
		}, func(text []byte, err error) { // in the actor again, with the same sender
			if err != nil {
				c.Respond(err)
				return
			}
			c.Respond(fmt.Appendf(nil, "read %q", text))
		})
	})
	client, server, shutdown := startPair(actors.Config{Kinds: map[string]*actor.Props{"reader": reader}})
	defer shutdown()
	ctx := context.Background()

	pid, err := client.Spawn(ctx, server.Address(), "reader")
	check(err)
	region, err := client.Register([]byte("a letter"), rma.RemoteRead)
	check(err)
	reply, err := actors.Ask[[]byte](ctx, client, pid, client.Ref(region))
	check(err)
	fmt.Println(string(reply))
	// Output: read "a letter"
}
