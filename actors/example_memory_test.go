package actors_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

// A server leases a buffer for a client to write to. Once it is released, its Ref no longer reaches the memory.
func ExamplePool() {
	client, server, shutdown := startPair(actors.Config{})
	defer shutdown()
	ctx := context.Background()

	pool, err := server.NewPool(actors.PoolConfig{Limit: 1 << 20})
	check(err)
	defer pool.Close()
	buf, err := pool.Lease(ctx, 5, rma.RemoteWrite)
	check(err)
	ref := buf.Ref() // a real server sends this in a message

	check(client.Put(ctx, ref, 0, []byte("hello")))
	check(buf.Seal()) // no further put can land
	fmt.Println(string(buf.Bytes()))

	check(buf.Release())
	err = client.Put(ctx, ref, 0, []byte("late"))
	fmt.Println("revoked:", errors.Is(err, rma.ErrRevoked))
	// Output:
	// hello
	// revoked: true
}

// An actor answers with a reference to its data, and the caller reads the part that it needs.
func ExampleOffer() {
	library := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); !ok {
			return
		}
		ref, _, err := actors.Offer(c, []byte("a very long book")) // without a call of release, it lasts as long as the actor
		if err != nil {
			c.Respond(err)
			return
		}
		c.Respond(ref)
	})
	client, server, shutdown := startPair(actors.Config{Kinds: map[string]*actor.Props{"library": library}})
	defer shutdown()
	ctx := context.Background()

	pid, err := client.Spawn(ctx, server.Address(), "library")
	check(err)
	ref, err := actors.Ask[rma.Ref](ctx, client, pid, []byte("borrow"))
	check(err)
	tail := make([]byte, 4)
	check(client.Get(ctx, ref, 12, tail))
	fmt.Printf("%d bytes that end in %q\n", ref.Len(), tail)
	// Output: 16 bytes that end in "book"
}
