package actors_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

// A supervisor keeps one worker running, on the next node whenever the last one has ended.
func ExampleNode_SpawnLinked() {
	cfg := actors.Config{Kinds: map[string]*actor.Props{"worker": actor.PropsFromFunc(func(actor.Context) {})}}
	system, node, _ := startStore(actors.Config{})
	first, second, shutdown := startPair(cfg)
	defer shutdown()
	candidates, workers := []string{first.Address(), second.Address()}, make(chan *actor.PID)

	supervisor := system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started, *actor.Terminated:
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			worker, err := node.SpawnLinked(ctx, c, candidates[0], "worker")
			if errors.Is(err, actors.ErrNoTarget) { // this actor is stopping or restarting
				return
			}
			check(err)
			candidates = append(candidates[1:], candidates[0])
			workers <- worker
		}
	}))

	fmt.Println((<-workers).Address == first.Address())
	check(first.Shutdown(context.Background()))
	fmt.Println((<-workers).Address == second.Address())
	check(system.Root.StopFuture(supervisor).Wait()) // this stops the worker too
	check(node.Shutdown(context.Background()))
	// Output:
	// true
	// true
}
