package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail"
	"railyard/rma"
)

func client() {
	ctx := context.Background()
	root, node := start(rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0"))
	events := node.Events().Subscribe(ctx)
	go func() {
		for e := range events {
			fmt.Println(e.Kind, "rail", e.Rail)
		}
	}()

	ask := func(request string) []byte {
		reply, err := root.RequestFuture(actor.NewPID(serverAddress, "store"), []byte(request), 30*time.Second).Result()
		check(err)
		return reply.([]byte)
	}
	var key rma.Key
	check(key.UnmarshalBinary(ask("key")))
	peer, err := node.Connect(ctx, serverAddress)
	check(err)

	data := make([]byte, key.Len())
	for range time.Tick(500 * time.Millisecond) {
		rand.Read(data)
		check(peer.Put(ctx, key, 0, data))
		if [32]byte(ask("hash")) != sha256.Sum256(data) {
			log.Fatal("corrupted")
		}
		fmt.Println("4 MiB verified")
	}
}
