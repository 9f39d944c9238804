package shm_test

import (
	"context"
	"fmt"
	"log"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/shm"
	"railyard/rma"
)

func start() *actors.Node {
	local, err := shm.Binding()
	check(err)
	node, err := actors.Start(actor.NewActorSystem(), actors.Config{
		Rails:      []rail.Binding{rail.TCP("127.0.0.1:0"), local},
		Transports: []rail.Kind{shm.New()},
	})
	check(err)
	return node
}

// Only the configuration changes: puts use the shared-memory rail as soon as it is up.
func Example() {
	ctx, server, client := context.Background(), start(), start()
	region, err := server.Register(make([]byte, 5), rma.RemoteWrite)
	check(err)
	check(client.Put(ctx, server.Ref(region), 0, []byte("hello")))
	check(region.Revoke())
	fmt.Printf("%s\n", region.Bytes())
	check(client.Shutdown(ctx))
	check(server.Shutdown(ctx))
	// Output: hello
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
