// Refs uses references and a pool against the peer program of the last release, whose address is its argument. It also offers that
// peer a shared-memory rail, which the peer must ignore.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/shm"
	"railyard/rma"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	system, address := actor.NewActorSystem(), os.Args[1]
	node := must(actors.Start(system, actors.Config{Secret: []byte("old and new"),
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), must(shm.Binding())}, Transports: []rail.Kind{shm.New()}}))
	keys := actor.NewPID(address, "key")
	var key rma.Key
	check(key.UnmarshalBinary(must(actors.Ask[[]byte](ctx, node, keys, []byte("?")))))
	ref := must(must(node.Connect(ctx, address)).Ref(key).Slice(100, 8))

	buf := must(must(node.NewPool(actors.PoolConfig{Limit: 1})).Lease(ctx, 8, rma.RemoteRead, actors.OwnedBy(keys)))
	check(node.PutV(ctx, ref, []rma.Piece{{Offset: 6, Data: []byte("gh")}, {Data: []byte("ab")}}))
	reply := actor.NewFuture(system, time.Minute)
	check(node.Put(ctx, ref, 2, []byte("cdef"), rma.Notify(keys, &actor.MessageEnvelope{Message: []byte("?"), Sender: reply.PID()})))
	fmt.Println("notification answered:", len(must(reply.Result()).([]byte)) == rma.KeySize)
	check(node.GetV(ctx, ref, []rma.Piece{{Offset: 4, Data: buf.Bytes()[4:]}, {Offset: 2, Data: buf.Bytes()[2:4]}}))
	check(node.Get(ctx, ref, 0, buf.Bytes()[:2]))
	fmt.Printf("read back: %s\n", buf.Bytes())

	system.Root.Stop(keys)
	select {
	case <-buf.Done():
		fmt.Println("the buffer ended with its owner")
	case <-ctx.Done():
	}
	check(node.Shutdown(ctx))
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
