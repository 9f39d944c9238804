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

// Send waits for credit until its context ends. A message for which it fails was not sent, and all others arrive.
func ExampleNode_Send() {
	resume, received := make(chan struct{}), 0
	server := startNode(actors.Config{}, service{"sink", func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok && string(m) == "count" {
			c.Respond(fmt.Append(nil, received))
		} else if ok {
			<-resume
			received++
		}
	}})
	defer server.stop()
	client := startNode(actors.Config{})
	defer client.stop()
	must(client.Connect(context.Background(), server.Address()))
	sink := server.pid("sink")

	send := func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		return client.Send(ctx, sink, make([]byte, 1<<20))
	}
	sent, err := 0, send()
	for ; err == nil; err = send() {
		sent++
	}
	fmt.Println("the window is full:", errors.Is(err, rma.ErrWindowFull)) // drop that message, or try again

	close(resume)
	count := must(actors.Ask[[]byte](context.Background(), client.Node, sink, []byte("count")))
	fmt.Println("all others arrived:", string(count) == fmt.Sprint(sent))
	// Output:
	// the window is full: true
	// all others arrived: true
}

// With a context that is already canceled, Send never waits, so a publisher can skip a slow subscriber.
func ExampleNode_Send_drop() {
	resume := make(chan struct{})
	subscriber := startNode(actors.Config{}, service{"viewer", func(actor.Context) { <-resume }})
	defer subscriber.stop()
	publisher := startNode(actors.Config{})
	defer publisher.stop()
	defer close(resume)
	viewer := subscriber.pid("viewer")

	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	dropped := 0
	for range 200 {
		if err := publisher.Send(noWait, viewer, make([]byte, 1<<20)); errors.Is(err, rma.ErrWindowFull) {
			dropped++
		} else {
			check(err)
		}
	}
	fmt.Println("some frames were dropped:", dropped > 0)
	// Output: some frames were dropped: true
}

// A sender learns that a message was lost, and whether it may have arrived.
func ExampleMessageUndelivered() {
	server, client := startNode(actors.Config{}), startNode(actors.Config{OutageLimit: time.Second})
	defer client.stop()
	server.stop()

	lost := make(chan *actors.MessageUndelivered, 1)
	client.ActorSystem().EventStream.Subscribe(func(event any) { // this function must not block
		if m, ok := event.(*actors.MessageUndelivered); ok {
			lost <- m
		}
	})
	client.root.Send(server.pid("sink"), []byte("hello"))
	m := <-lost
	fmt.Printf("%s to %s may have arrived: %v\n", m.Message, m.Target.Id, errors.Is(m.Cause, rma.ErrOutcomeUnknown))
	// Output: hello to sink may have arrived: false
}

// A pipeline stops from front to back. Each stage poisons the next after its last message, and each node shuts down only when its own
// actor has stopped.
func ExampleNode_Shutdown_pipeline() {
	relayStopped, sinkStopped := make(chan struct{}), make(chan struct{})
	stored := 0
	end := startNode(actors.Config{}, service{"sink", func(c actor.Context) {
		switch c.Message().(type) {
		case []byte:
			stored++
		case *actor.Stopped:
			close(sinkStopped)
		}
	}})
	sink := end.pid("sink")
	middle := startNode(actors.Config{}, service{"relay", func(c actor.Context) {
		switch record := c.Message().(type) {
		case []byte:
			time.Sleep(time.Millisecond)
			c.Send(sink, record)
		case *actor.Stopped:
			c.Poison(sink)
			close(relayStopped)
		}
	}})
	source, relay := startNode(actors.Config{}), middle.pid("relay")

	for range 1000 {
		source.root.Send(relay, []byte("record"))
	}
	source.root.Poison(relay) // it follows the records
	check(source.Shutdown(context.Background()))
	<-relayStopped
	check(middle.Shutdown(context.Background()))
	<-sinkStopped
	check(end.Shutdown(context.Background()))
	fmt.Println("stored:", stored)
	// Output: stored: 1000
}
