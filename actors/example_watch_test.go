package actors_test

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

// A coordinator keeps track of its workers by watching them. One that restarts has forgotten them, so a real worker watches it too.
func ExampleNode_Shutdown_watch() {
	workers, changes := make(map[string]string), make(chan string, 2)
	home := startNode(actors.Config{}, service{"coordinator", func(c actor.Context) {
		switch m := c.Message().(type) {
		case []byte:
			workers[c.Sender().String()] = string(m)
			c.Watch(c.Sender())
			changes <- string(m) + " has joined"
		case *actor.Terminated:
			changes <- workers[m.Who.String()] + " has left"
			delete(workers, m.Who.String())
		}
	}})
	defer home.stop()

	worker := startNode(actors.Config{}, service{"worker", func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			c.Request(home.pid("coordinator"), []byte("worker 1")) // Request, so that this actor is the sender
		}
	}})
	fmt.Println(<-changes)
	worker.stop()
	fmt.Println(<-changes)
	// Output:
	// worker 1 has joined
	// worker 1 has left
}
