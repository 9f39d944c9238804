// Refused sends a future's request and a call to the actor "hot" at the address in its argument. It fails unless both are refused as
// overloaded, with a known outcome.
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
	"railyard/rma"
)

const patience = 30 * time.Second

func expectRefusal(what string, err error) {
	if !errors.Is(err, actors.ErrOverloaded) || errors.Is(err, rma.ErrOutcomeUnknown) {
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
	_, err = node.Ask(ctx, hot, []byte("price"))
	expectRefusal("Ask", err)
}
