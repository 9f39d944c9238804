package endpoint_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// Many puts are in flight at a time. Each StartPut returns an operation that can be awaited or canceled.
func Example() {
	ctx, done := context.WithTimeout(context.Background(), 20*time.Second)
	defer done()
	target, err := node()
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = target.Shutdown(ctx) }()
	initiator, err := node()
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = initiator.Shutdown(ctx) }()

	memory := make([]byte, 12)
	region, err := target.Register(memory, rma.RemoteWrite)
	if err != nil {
		fmt.Println(err)
		return
	}
	peer, err := initiator.Connect(ctx, target.Address())
	if err != nil {
		fmt.Println(err)
		return
	}
	var puts []*rma.Op
	for i, part := range []string{"rails ", "carry ", "."} { // there is no room for the last one
		puts = append(puts, peer.StartPut(region.Key(), uint64(6*i), []byte(part)))
	}
	for _, put := range puts {
		<-put.Done()
		fmt.Println(put.Err() == nil)
	}
	fmt.Printf("%q\n", memory)
	// Output:
	// true
	// true
	// false
	// "rails carry "
}

// node starts one with a rail over loopback.
func node() (*actors.Node, error) { return nodeOn(quietSystem()) }

func quietSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}))
}

func nodeOn(system *actor.ActorSystem) (*actors.Node, error) {
	return actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("of both nodes")})
}
