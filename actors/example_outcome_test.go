package actors_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
)

func describeOutcome(err error) string {
	var answered *actors.ReplyError
	switch {
	case err == nil:
		return "done"
	case errors.Is(err, rma.ErrOutcomeUnknown): // first, because it also wraps its cause
		return "may have run: retry only if that is harmless"
	case errors.As(err, &answered):
		return "ran, and answered with an error"
	default:
		return "did not run: safe to retry"
	}
}

// The error of a call says whether it is safe to retry.
func ExampleNode_Ask_outcomes() {
	var services []service
	for name, reply := range map[string]any{"willing": []byte("yes"), "unwilling": errors.New("no"), "silent": nil} {
		services = append(services, service{name, func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok && reply != nil {
				c.Respond(reply)
			}
		}})
	}
	server, client := startNode(actors.Config{}, services...), startNode(actors.Config{})
	defer server.stop()
	defer client.stop()

	for _, name := range []string{"willing", "unwilling", "silent", "absent"} {
		limit := time.Minute
		if name == "silent" { // only this call waits for its deadline
			limit = 2 * time.Second
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		_, err := client.Ask(ctx, server.pid(name), []byte("please"))
		cancel()
		fmt.Printf("%-9s %s\n", name, describeOutcome(err))
	}
	// Output:
	// willing   done
	// unwilling ran, and answered with an error
	// silent    may have run: retry only if that is harmless
	// absent    did not run: safe to retry
}

// An actor saves the sender of each call, and answers them all when it gets a decision.
func ExampleNode_Ask_answerLater() {
	type decision struct{ reply any }
	var waiting []*actor.PID
	asked := make(chan struct{}, 1)
	server := startNode(actors.Config{}, service{"desk", func(c actor.Context) {
		switch m := c.Message().(type) {
		case []byte:
			waiting = append(waiting, c.Sender())
			asked <- struct{}{}
		case decision:
			for _, caller := range waiting {
				c.Send(caller, m.reply)
			}
			waiting = nil
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	go func() {
		for _, reply := range []any{[]byte("granted"), errors.New("sold out")} {
			<-asked
			server.root.Send(server.pid("desk"), decision{reply})
		}
	}()
	fmt.Printf("%s\n", must(actors.Ask[[]byte](ctx, client.Node, server.pid("desk"), []byte("a seat"))))
	_, err := client.Ask(ctx, server.pid("desk"), []byte("another"))
	if answered, ok := errors.AsType[*actors.ReplyError](err); ok {
		fmt.Println("error:", answered)
	}
	// Output:
	// granted
	// error: sold out
}

// A search stops when its caller cancels.
func ExampleCancelable() {
	searching, stopped := make(chan struct{}), make(chan error)
	server := startNode(actors.Config{}, service{"search", func(c actor.Context) {
		if _, ok := c.Message().([]byte); !ok {
			return
		}
		actors.Await(actors.Cancelable(c), func(ctx context.Context) ([]byte, error) {
			close(searching)
			<-ctx.Done() // a long search would check this now and then
			return nil, context.Cause(ctx)
		}, func(_ []byte, err error) { stopped <- err })
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()

	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		<-searching
		cancel()
	}()
	_, err := client.Ask(ctx, server.pid("search"), []byte("needle"))
	fmt.Println("the caller's outcome is unknown:", errors.Is(err, rma.ErrOutcomeUnknown))
	fmt.Println("the handler saw the cancel:", errors.Is(<-stopped, actors.ErrCallerCanceled))
	// Output:
	// the caller's outcome is unknown: true
	// the handler saw the cancel: true
}

// An actor answers at once, and starts the work from a message to itself, so that the call's deadline does not apply to it.
func ExampleAwait_answerFirst() {
	type job struct{ name string }
	finished := make(chan string)
	server := startNode(actors.Config{}, service{"queue", func(c actor.Context) {
		switch m := c.Message().(type) {
		case []byte:
			c.Send(c.Self(), job{string(m)}) // this message has no deadline
			c.Respond([]byte("accepted"))
		case job:
			actors.Await(c, func(ctx context.Context) (string, error) {
				time.Sleep(3 * time.Second) // longer than the call may take
				return m.name, ctx.Err()
			}, func(name string, err error) { finished <- fmt.Sprint(name, ": ", err) })
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()
	must(client.Connect(context.Background(), server.Address()))
	queue := server.pid("queue")

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	fmt.Printf("%s\n", must(actors.Ask[[]byte](ctx, client.Node, queue, []byte("report"))))
	fmt.Println(<-finished)
	// Output:
	// accepted
	// report: <nil>
}

// A semaphore limits the open Awaits. It blocks Receive on purpose, so that backpressure slows the senders.
func ExampleAwait_limit() {
	const blocks = 100
	slots := make(chan struct{}, 8) // at most eight work functions run at once
	written, done := 0, make(chan int)
	server := startNode(actors.Config{}, service{"writer", func(c actor.Context) {
		if block, ok := c.Message().([]byte); ok {
			slots <- struct{}{}
			actors.Await(c, func(context.Context) (int, error) {
				defer func() { <-slots }()   // not in the continuation, which cannot run while Receive is blocked
				time.Sleep(time.Millisecond) // stands for a write to disk
				return len(block), nil
			}, func(int, error) {
				written++
				if written == blocks {
					done <- written
				}
			})
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()

	writer := server.pid("writer")
	for range blocks {
		check(client.Send(context.Background(), writer, []byte("block")))
	}
	fmt.Println("blocks written:", <-done)
	// Output: blocks written: 100
}
