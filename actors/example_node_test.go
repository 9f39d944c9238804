package actors_test

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// startPair starts two nodes on loopback.
func startPair(cfg actors.Config) (client, server *actors.Node, shutdown func()) {
	cfg.Rails = []rail.Binding{rail.TCP("127.0.0.1:0")}
	client, err := actors.Start(actor.NewActorSystem(), cfg)
	check(err)
	server, err = actors.Start(actor.NewActorSystem(), cfg)
	check(err)
	return client, server, func() {
		check(errors.Join(client.Shutdown(context.Background()), server.Shutdown(context.Background())))
	}
}

func ExampleNode_SpawnNamed() {
	worker := actor.PropsFromFunc(func(actor.Context) {})
	client, server, shutdown := startPair(actors.Config{Kinds: map[string]*actor.Props{"worker": worker}})
	defer shutdown()

	for range 2 {
		pid, err := client.SpawnNamed(context.Background(), server.Address(), "first", "worker")
		fmt.Println(pid.GetId(), errors.Is(err, actors.ErrNameTaken))
	}
	// Output:
	// railyard-activator/Remote$first false
	// railyard-activator/Remote$first true
}

func ExampleNode_Dial() {
	client, server, shutdown := startPair(actors.Config{})
	defer shutdown()

	listener, err := server.Listen("motd")
	check(err)
	go func() {
		conn, err := listener.Accept()
		check(err)
		fmt.Fprint(conn, "welcome")
		conn.Close()
	}()

	conn, err := client.Dial(context.Background(), server.Address(), "motd")
	check(err)
	defer conn.Close()
	text, err := io.ReadAll(conn)
	fmt.Println(string(text), err)
	// Output: welcome <nil>
}

func ExampleNode_Register() {
	ctx := context.Background()
	client, server, shutdown := startPair(actors.Config{})
	defer shutdown()

	region, err := server.Register([]byte("hello, world"), rma.RemoteRead)
	check(err)
	key := region.Key() // between processes, send key.MarshalBinary() in a message

	peer, err := client.Connect(ctx, server.Address())
	check(err)
	word := make([]byte, 5)
	check(peer.Get(ctx, key, 7, word))
	fmt.Println(string(word))

	check(region.Revoke())
	fmt.Println(errors.Is(peer.Get(ctx, key, 7, word), rma.ErrRevoked))
	// Output:
	// world
	// true
}
