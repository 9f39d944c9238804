package protoactor

import "github.com/asynkron/protoactor-go/actor"

// WithQuietEnd keeps system messages that reach the actor's own PID after its end from becoming dead letters. They cannot be avoided: a
// parent stops every child whose Terminated it has not yet received. A late watcher still gets Terminated.
//
// That PID caches no process, so it does not keep the actor in memory, and each message costs a lookup. A copy is an ordinary PID.
func WithQuietEnd() actor.PropsOption {
	return actor.WithOnInit(func(ctx actor.Context) { Bind(ctx.Self(), quietEnd{ctx.ActorSystem().ProcessRegistry}) })
}

// quietEnd is an actor.Process that forwards to the registered one.
type quietEnd struct{ registry *actor.ProcessRegistryValue }

func (q quietEnd) SendUserMessage(pid *actor.PID, message any) {
	process, _ := q.registry.GetLocal(pid.Id) // the dead letter process if the actor is gone
	process.SendUserMessage(pid, message)
}

func (q quietEnd) SendSystemMessage(pid *actor.PID, message any) {
	if process, alive := q.registry.GetLocal(pid.Id); alive {
		process.SendSystemMessage(pid, message)
	} else if watch, ok := message.(*actor.Watch); ok {
		watcher, _ := q.registry.Get(watch.Watcher)
		watcher.SendSystemMessage(watch.Watcher, &actor.Terminated{Who: pid, Why: actor.TerminatedReason_NotFound})
	}
}

func (q quietEnd) Stop(pid *actor.PID) {
	if process, alive := q.registry.GetLocal(pid.Id); alive {
		process.Stop(pid)
	}
}
