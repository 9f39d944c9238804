// Tutorial runs the steps of docs/tutorial.md in a single process: a request, a put and a rail failure. It adds a custom
// supervision policy.
//
//	go run ./examples/tutorial
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/ports"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "tutorial:", err)
		os.Exit(1)
	}
}

// limit is for the whole story.
const limit = time.Minute

func run(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	behind, err := ports.Free(1)
	if err != nil {
		return err
	}
	wire, err := faultproxy.Listen(faultproxy.Config{Address: "127.0.0.1:0", Target: behind[0].String()})
	if err != nil {
		return err
	}
	defer wire.Close()
	server, err := start(actors.Config{Name: "server", Rails: []rail.Binding{
		rail.TCP("127.0.0.1:0"),
		rail.TCP(behind[0].String(), rail.Advertised(wire.Addr())), // whoever dials this rail goes through the cable
	}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.end()) }()
	client, err := start(actors.Config{Name: "client", Policy: calm(), Rails: []rail.Binding{
		rail.TCP("127.0.0.1:0"),
		rail.TCP("127.0.0.1:0"),
	}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.end()) }()
	events := client.node.Events().Subscribe(ctx)
	if err := message(out, server, client); err != nil {
		return err
	}
	if err := memory(ctx, out, server, client); err != nil {
		return err
	}
	t := &trouble{out: out, server: server, client: client, events: events, wire: wire}
	return t.happens(ctx)
}

// message is the chapter of that name.
func message(out io.Writer, server, client host) error {
	if _, err := server.system.Root.SpawnNamed(actor.PropsFromFunc(greeter), "greeter"); err != nil {
		return err
	}
	answer, err := greet(client, actor.NewPID(server.node.Address(), "greeter"), "Ada")
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "a message:", answer)
	return nil
}
