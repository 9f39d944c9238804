package actors

import (
	"runtime/debug"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/local"
)

// This file logs the panics of the application's actors. Protoactor logs them at level info, and without a stack.
//
// Only the goroutine that has panicked has the stack. The hooks of package local run there, and so does the supervision of a top-level
// actor. A child gets hooks with its first call or message from a peer, or else after its first panic.

func init() { local.OnPanic = logPanic }

// logPanic is called while a panic is being recovered.
func logPanic(system *actor.ActorSystem, id string, value any) {
	if n, ok := system.Extensions.Get(extensionID).(*Node); ok && !strings.HasPrefix(id, reservedPrefix) {
		n.records.incidents.Panicked(id, value, debug.Stack)
	}
}

// noteSupervision subscribes to the actor system's events.
func (n *Node) noteSupervision(event any) {
	e, ok := event.(*actor.SupervisorEvent)
	if !ok || strings.HasPrefix(e.Child.GetId(), reservedPrefix) {
		return
	}
	id := e.Child.GetId()
	process, _ := n.system.ProcessRegistry.GetLocal(id)
	switch {
	case local.PanicReported(process):
	case local.IsChild(id):
		n.records.incidents.Panicked(id, e.Reason, nil)
	default:
		logPanic(n.system, id, e.Reason)
	}
	switch e.Directive {
	case actor.RestartDirective:
		n.records.incidents.Restarted(id, e.Reason)
	case actor.StopDirective:
		n.records.incidents.Stopped(id, e.Reason)
	default:
	}
}
