package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/faultproxy"
	"railyard/rma"
)

// A dead cable holds back both a put and its cancel. The server can still reuse the memory safely.
func ExampleNode_Put_cancel() {
	cable := must(faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0"}))
	defer cable.Close()
	behind := strings.Replace(cable.Addr(), "127.0.0.1", "127.0.0.2", 1) // the same port at another address
	cable.SetTarget(behind)
	server := startNode(actors.Config{Rails: []rail.Binding{rail.TCP(behind, rail.Advertised(cable.Addr()))}})
	client := startNode(actors.Config{CancelWait: 100 * time.Millisecond})
	defer server.stop()
	defer client.stop()
	ctx := context.Background()
	pool := must(server.NewPool(actors.PoolConfig{Limit: 4096}))
	old := must(pool.Lease(ctx, 4096, rma.RemoteWrite))
	ref := old.Ref()
	check(client.Put(ctx, ref, 8, []byte("on time")))

	cable.Cut(faultproxy.BlackHole) // it holds all traffic, and delivers it after Heal
	short, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	switch err := client.Put(short, ref, 0, []byte("late")); {
	case errors.Is(err, rma.ErrOutcomeUnknown):
		fmt.Println("the cancel was not confirmed: the put may still land")
	case errors.Is(err, rma.ErrCanceled):
		fmt.Println("canceled: no further byte lands")
	}

	check(old.Release())
	next := must(pool.Lease(ctx, 4096, rma.RemoteWrite)) // the same memory, with a new key
	cable.Heal()
	fmt.Println("the old Ref is revoked:", errors.Is(client.Put(ctx, ref, 0, []byte("again")), rma.ErrRevoked))
	fmt.Printf("the next user's bytes: %d\n", next.Bytes()[:4])
	// Output:
	// the cancel was not confirmed: the put may still land
	// the old Ref is revoked: true
	// the next user's bytes: [0 0 0 0]
}

// Three puts are in flight at once, and a fence makes the header the last. With a key, offsets count from the start of the whole region,
// even if the reference is a slice of it.
func ExampleNode_Connect_fence() {
	server, client := startNode(actors.Config{}), startNode(actors.Config{})
	defer server.stop()
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	region := must(server.Register(make([]byte, 14), rma.RemoteWrite))
	ref := server.Ref(region) // a real server would send this in a message

	key := must(ref.Fields()).Key
	peer := must(client.Connect(ctx, server.Address()))
	puts := []*rma.Op{
		peer.StartPut(key, 6, []byte("rail")),
		peer.StartPut(key, 10, []byte("yard")),
		peer.StartPut(key, 0, []byte("ready:"), rma.Fence()), // written only after the other two
	}
	check(peer.Flush(ctx))
	for _, put := range puts {
		check(put.Err()) // Flush does not report the errors of the puts
	}
	check(region.Revoke())
	fmt.Printf("%s\n", region.Bytes())
	// Output: ready:railyard
}

// An actor starts a put by sending a message to the endpoint, which needs no goroutine.
func ExampleNode_Connect_putByMessage() {
	server, client := startNode(actors.Config{}), startNode(actors.Config{})
	defer server.stop()
	defer client.stop()
	region := must(server.Register(make([]byte, 5), rma.RemoteWrite))
	peer, done := must(client.Connect(context.Background(), server.Address())).PID(), make(chan error)
	client.spawn(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			c.Request(peer, &rma.Put{ID: 1, Key: region.Key(), Data: []byte("hello")})
		case *rma.Done:
			done <- m.Err
		}
	})
	check(<-done)
	fmt.Printf("%s\n", region.Bytes())
	// Output: hello
}

func startBoard(address, text string) exampleNode {
	return startNode(actors.Config{Rails: []rail.Binding{rail.TCP(address)}}, service{"board", func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			node := actors.NodeOf(c)
			c.Respond(node.Ref(must(node.Register([]byte(text), rma.RemoteRead))))
		}
	}})
}

// After a restart of the peer, a PID with a chosen name still works, but a reference does not.
func ExampleNode_Get_restart() {
	server, client := startBoard("127.0.0.1:0", "first run"), startNode(actors.Config{})
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	board := server.pid("board")
	ref := must(actors.Ask[rma.Ref](ctx, client.Node, board, []byte("where?")))

	server.stop()
	server = startBoard(board.Address, "second run")
	defer server.stop()

	text := make([]byte, ref.Len())
	err := client.Get(ctx, ref, 0, text)
	if errors.Is(err, rma.ErrPeerRestarted) {
		fmt.Println("the Ref is stale, but the PID still works")
		ref = must(actors.Ask[rma.Ref](ctx, client.Node, board, []byte("where?")))
		text = make([]byte, ref.Len())
		err = client.Get(ctx, ref, 0, text)
	}
	check(err)
	fmt.Printf("%s\n", text)
	// Output:
	// the Ref is stale, but the PID still works
	// second run
}
