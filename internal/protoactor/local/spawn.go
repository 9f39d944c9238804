package local

import (
	"cmp"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
)

// Spawn starts the application's actor as a child of one of ours. A panic in its producer, spawn function or actor.WithOnInit is logged,
// and returned as an error. The actor gets FinishStops.
func Spawn(parent actor.Context, props *actor.Props, name string) (pid *actor.PID, err error) {
	system, id := parent.ActorSystem(), parent.Self().Id+"/"+name
	props = FinishStops(props)
	protoactor.Reproduce(props, func(produce func() actor.Actor) (a actor.Actor) {
		if p, _ := system.ProcessRegistry.GetLocal(id); !protoactor.IsRouter(p) {
			return produce()
		}
		// A pool that fails while it starts its routees would block the parent forever, so the routee fails instead.
		if bug := callback.Run(system, "producer", func() { a = produce() }); bug != nil {
			return actor.ReceiveFunc(func(c actor.Context) {
				if _, started := c.Message().(*actor.Started); started {
					panic(bug)
				}
			})
		}
		return a
	})
	bug := callback.Run(system, "producer", func() { pid, err = parent.SpawnNamed(props, name) })
	return pid, cmp.Or(bug, err)
}

// FinishStops returns a copy of props. If such an actor or a descendant panics once it has begun to stop, that is logged, and it stops all
// the same.
func FinishStops(props *actor.Props) *actor.Props { return protoactor.GuardStops(props) }

func init() {
	protoactor.CleanUp = protoactor.StopGuard{Follow: func(c actor.Context) { followSelf(c) }, Run: runCleanUp}
}

func runCleanUp(c actor.Context, envelope *actor.MessageEnvelope, handler func()) {
	err := callback.Run(c.ActorSystem(), "clean-up", handler)
	if request := RequestOf(envelope); request != nil && err != nil {
		request.Pass()
		request.Drop(errActorEnded)
	}
}
