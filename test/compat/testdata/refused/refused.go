// Refused sends a future's request to the actor "hot" at the address in its first argument, and a call if its release has calls. It
// fails unless each has a known outcome, and ends as a dead letter or, given a second argument, with that text. It uses only the API of
// v0.1.0.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

const patience = 30 * time.Second

type asker interface {
	Ask(context.Context, *actor.PID, any) (any, error)
}

func expectRefusal(what string, err error) {
	refused := errors.Is(err, actor.ErrDeadLetter)
	if len(os.Args) > 2 {
		refused = err != nil && strings.Contains(err.Error(), os.Args[2])
	}
	if !refused || errors.Is(err, rma.ErrOutcomeUnknown) {
		log.Fatalf("%s: got %v", what, err)
	}
	fmt.Printf("%s: %v\n", what, err)
}

func main() {
	system, hot := actor.NewActorSystem(), actor.NewPID(os.Args[1], "hot")
	node, err := actors.Start(system, actors.Config{Secret: []byte("old and new"), Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if _, err := node.Connect(ctx, hot.Address); err != nil { // otherwise a dead letter could mean that there is no session
		log.Fatal(err)
	}
	expectRefusal("RequestFuture", system.Root.RequestFuture(hot, []byte("price"), patience).Wait())
	if calls, ok := any(node).(asker); ok {
		_, err := calls.Ask(ctx, hot, []byte("price"))
		expectRefusal("Ask", err)
	}
}
