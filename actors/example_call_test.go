package actors_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

var errNoSuchKey = errors.New("no such key")

// startStore starts a node with an actor that knows one key.
func startStore(cfg actors.Config) (*actor.ActorSystem, *actors.Node, *actor.PID) {
	cfg.Rails = []rail.Binding{rail.TCP("127.0.0.1:0")}
	system := actor.NewActorSystem()
	node, err := actors.Start(system, cfg)
	check(err)
	store := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch key, ok := ctx.Message().([]byte); {
		case !ok:
		case string(key) == "color":
			ctx.Respond([]byte("green"))
		default:
			ctx.Respond(fmt.Errorf("%s: %w", key, errNoSuchKey))
		}
	}))
	return system, node, actor.NewPID(node.Address(), store.Id)
}

func ExampleAsk() {
	cfg := actors.Config{Errors: map[string]error{"no-such-key": errNoSuchKey}}
	_, client, _ := startStore(cfg)
	_, server, store := startStore(cfg)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	value, err := actors.Ask[[]byte](ctx, client, store, []byte("color"))
	fmt.Println(string(value), err)
	_, err = actors.Ask[[]byte](ctx, client, store, []byte("size"))
	fmt.Println(errors.Is(err, errNoSuchKey))

	check(errors.Join(client.Shutdown(ctx), server.Shutdown(ctx)))
	// Output:
	// green <nil>
	// true
}

// A gateway passes each request on, and serves other messages while it waits for the answer.
func ExampleNode_AskAsync() {
	system, node, store := startStore(actors.Config{})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	gateway := system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case []byte:
			if err := node.AskAsync(ctx, store, m, c.Self(), c.Sender()); err != nil {
				c.Respond(err)
			}
		case *actors.Answer:
			if caller := m.Tag.(*actor.PID); m.Err != nil {
				c.Send(caller, m.Err)
			} else {
				c.Send(caller, m.Reply)
			}
		}
	}))

	value, err := actors.Ask[[]byte](ctx, node, gateway, []byte("color"))
	fmt.Println(string(value), err)
	check(node.Shutdown(ctx))
	// Output: green <nil>
}
