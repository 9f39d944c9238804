package endpoint_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rma"
)

// An actor puts and cancels by message, so it never blocks. Each rma.Put is answered by exactly one rma.Done.
func Example_actor() {
	ctx, system := context.Background(), quietSystem()
	target, initiator := must(node()), must(nodeOn(system))
	defer func() { _, _ = initiator.Shutdown(ctx), target.Shutdown(ctx) }()
	region := must(target.Register(make([]byte, 5+4<<20), rma.RemoteWrite))
	peer := must(initiator.Connect(ctx, target.Address())).PID()

	const greeting, bulk = 1, 2
	finished := make(chan struct{})
	system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Request(peer, &rma.Put{ID: greeting, Key: region.Key(), Data: []byte("hello")})
		case *rma.Done:
			if m.ID == greeting {
				fmt.Println("greeting:", m.Err)
				c.Request(peer, &rma.Put{ID: bulk, Key: region.Key(), Offset: 5, Data: make([]byte, 4<<20)})
				c.Request(peer, &rma.Cancel{ID: bulk})
				return
			}
			// Err is nil if the put completed before the cancel arrived.
			fmt.Println("bulk writes no more:", m.Err == nil || errors.Is(m.Err, rma.ErrCanceled))
			close(finished)
		}
	}))
	<-finished
	fmt.Printf("%s\n", region.Bytes()[:5])
	// Output:
	// greeting: <nil>
	// bulk writes no more: true
	// hello
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
