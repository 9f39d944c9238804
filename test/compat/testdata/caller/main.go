// Caller makes each kind of call to the peer of the last release whose address is its argument. It prints the results, and fails at a
// wrong one.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

var errWorker = errors.New("the worker declines")

// expect fails unless err matches want, which may be nil.
func expect(what string, err, want error) {
	if !errors.Is(err, want) {
		log.Fatalf("%s: got %v, want %v", what, err, want)
	}
	fmt.Printf("%s: %v\n", what, err)
}

func echoed(reply any, err error) error {
	if text, _ := reply.([]byte); err == nil && string(text) != "echo" {
		return fmt.Errorf("wrong reply %v", reply)
	}
	return err
}

// worker answers the calls that the peer forwards back to this node.
func worker(c actor.Context) {
	if _, ok := c.Message().([]byte); !ok {
		return
	}
	if _, limited := actors.Deadline(c); limited {
		c.Respond(errWorker)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Second)
	defer cancel()
	system, peer := actor.NewActorSystem(), os.Args[1]
	node, err := actors.Start(system, actors.Config{Secret: []byte("old and new"), Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	expect("Start", err, nil)
	_, err = system.Root.SpawnNamed(actor.PropsFromFunc(worker), "worker")
	expect("SpawnNamed", err, nil)
	answer := actor.NewPID(peer, "answer")

	expect("Ask", echoed(node.Ask(context.Background(), answer, []byte("echo"))), nil)
	expect("Ask[R] with a deadline", echoed(actors.Ask[[]byte](ctx, node, answer, []byte("echo"))), nil)
	expect("forwarded, with its deadline", echoed(node.Ask(ctx, answer, []byte("forward"))), errWorker)
	expect("unknown actor", echoed(node.Ask(ctx, actor.NewPID(peer, "nobody"), []byte("echo"))), actor.ErrDeadLetter)
	expect("refused", echoed(node.Ask(ctx, actor.NewPID(peer, "railyard-$1"), []byte("echo"))), actor.ErrDeadLetter)
	_, err = node.Ask(ctx, answer, []byte("error"))
	if reply, ok := errors.AsType[*actors.ReplyError](err); !ok || reply.Err.Error() != "as requested" {
		log.Fatalf("an error as the reply: got %v", err)
	}

	done := make(chan error)
	system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Started:
			_, err := node.SpawnLinked(ctx, c, peer, "answer")
			expect("SpawnLinked", err, actors.ErrUnknownKind)
			expect("AskAsync", node.AskAsync(ctx, answer, []byte("echo"), c.Self(), nil), nil)
		case *actors.Answer:
			done <- echoed(m.Reply, m.Err)
		}
	}))
	expect("its Answer", <-done, nil)
	expect("Shutdown", node.Shutdown(ctx), nil)
}
