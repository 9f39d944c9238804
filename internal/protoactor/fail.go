package protoactor

import "github.com/asynkron/protoactor-go/actor"

// Fail suspends the calling actor and reports reason to its parent's supervisor strategy, as a panic does. Unlike a panic it logs nothing,
// so it suits expected failures. The actor must have a parent, and must return from Receive afterwards.
func Fail(ctx actor.Context, reason any) {
	registry := ctx.ActorSystem().ProcessRegistry
	send := func(to *actor.PID, message any) {
		process, _ := registry.Get(to) // the dead letter process if the actor is gone
		process.SendSystemMessage(to, message)
	}
	send(ctx.Self(), &actor.SuspendMailbox{})
	send(ctx.Parent(), &actor.Failure{Who: ctx.Self(), Reason: reason, RestartStats: actor.NewRestartStatistics(), Message: ctx.Message()})
}
