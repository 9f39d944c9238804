package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

func client() {
	ctx := context.Background()
	interrupted, release := signal.NotifyContext(ctx, os.Interrupt)
	defer release()
	node := start(nil, rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0"))
	defer stop(node)
	events := node.Events().Subscribe(ctx)
	go func() {
		for e := range events {
			fmt.Println(e.Kind, "rail", e.Rail)
		}
	}()

	store := actor.NewPID(serverAddress, "store")
	ref, err := actors.Ask[rma.Ref](interrupted, node, store, []byte("ref"))
	check(err)

	data := make([]byte, ref.Len())
	for ; interrupted.Err() == nil; time.Sleep(500 * time.Millisecond) {
		rand.Read(data)
		check(node.Put(ctx, ref, 0, data))
		hash, err := actors.Ask[[]byte](ctx, node, store, []byte("hash"))
		check(err)
		if [32]byte(hash) != sha256.Sum256(data) {
			panic("corrupted")
		}
		fmt.Println("4 MiB verified")
	}
}
