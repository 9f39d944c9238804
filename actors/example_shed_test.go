package actors_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

// A call waits behind a slow message, is refused, and succeeds when the caller repeats it.
func ExampleShedAfter() {
	node := startNode(actors.Config{})
	defer node.stop()
	prices := node.root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message() {
		case "reload":
			time.Sleep(2 * time.Second)
		case "price":
			c.Respond(42)
		}
	}, actors.ShedAfter(500*time.Millisecond)))

	node.root.Send(prices, "reload")
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	price, err := node.Ask(ctx, prices, "price")
	for errors.Is(err, actors.ErrOverloaded) { // the call has not run
		fmt.Println("refused")
		time.Sleep(100 * time.Millisecond) // with many callers, make this random and let it grow
		price, err = node.Ask(ctx, prices, "price")
	}
	fmt.Println(price, err)
	// Output:
	// refused
	// 42 <nil>
}
