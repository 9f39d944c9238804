package actors_test

import (
	"context"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rail"
)

// These are the helpers of the manual's guides (docs/guides/README.md), for the examples that continue them.

// exampleNode is a node and its actor system. A real program has one, and the examples have several.
type exampleNode struct {
	*actors.Node
	root *actor.RootContext
}

// service is an actor that other nodes know by its name.
type service struct {
	name    string
	receive actor.ReceiveFunc
}

// startNode spawns the services in Config.Setup, which runs before any peer's message is delivered.
func startNode(cfg actors.Config, services ...service) exampleNode {
	system := actors.NewSystem()
	cfg.Setup = func(*actors.Node) error {
		for _, s := range services {
			if _, err := system.Root.SpawnNamed(actor.PropsFromFunc(s.receive), s.name); err != nil {
				return err
			}
		}
		return nil
	}
	if cfg.Rails == nil {
		cfg.Rails = []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}
	}
	return exampleNode{must(actors.Start(system, cfg)), system.Root}
}

func (n exampleNode) pid(name string) *actor.PID { return actor.NewPID(n.Address(), name) }

func (n exampleNode) spawn(receive actor.ReceiveFunc) *actor.PID {
	return n.root.Spawn(actor.PropsFromFunc(receive))
}

func (n exampleNode) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := n.Shutdown(ctx); err != nil { // the node has stopped, but a peer did not confirm everything
		log.Print(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
