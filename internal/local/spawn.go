package local

import (
	"cmp"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/callback"
	"railyard/internal/protoactor"
)

// Spawn starts the application's actor as a child of one of ours. A panic in its producer, spawn function or actor.WithOnInit is logged,
// and returned as an error. If the actor or a descendant panics once it has begun to stop, that is logged, and it stops all the same.
func Spawn(parent actor.Context, props *actor.Props, name string) (pid *actor.PID, err error) {
	bug := callback.Run(parent.ActorSystem(), "producer", func() { pid, err = parent.SpawnNamed(stopGuard.Apply(props), name) })
	return pid, cmp.Or(bug, err)
}

var stopGuard = protoactor.StopGuard{
	Follow: func(c actor.Context) *protoactor.Tap {
		process, _ := c.ActorSystem().ProcessRegistry.GetLocal(c.Self().Id)
		if l := follow(process); l != nil {
			return l.Base()
		}
		return nil
	},
	Run: func(c actor.Context, envelope *actor.MessageEnvelope, handler func()) {
		err := callback.Run(c.ActorSystem(), "clean-up", handler)
		if request := requestOf(envelope); request != nil && err != nil {
			request.Pass()
			request.Drop(errActorEnded)
		}
	},
}
