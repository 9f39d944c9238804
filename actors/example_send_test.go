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
