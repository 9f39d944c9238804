package protoactor

import (
	"reflect"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
)

var actorPackage = reflect.TypeFor[actor.PID]().PkgPath()

// RunsActor reports whether a function, named as in a stack trace, is one through which protoactor calls an actor.
func RunsActor(function string) bool {
	return strings.HasPrefix(function, actorPackage+".(*actorContext).Invoke")
}

// RunsPool reports whether a function, named as in a stack trace, belongs to the actor that spawns a pool's routees.
func RunsPool(function string) bool { return strings.Contains(function, "/router.(*poolRouterActor).") }

// IsOwnType reports whether protoactor defines a type, or the one that it points to.
func IsOwnType(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return strings.HasPrefix(t.PkgPath(), strings.TrimSuffix(actorPackage, "actor"))
}

// Prompt reports whether sending to the process neither waits nor runs the application's code.
func Prompt(p actor.Process) bool { return MailboxOf(p).Prompt || IsPlainFuture(p) }

// Resolve returns the process that a send to the PID would reach now. A router that is stopping counts as an actor that is.
func Resolve(system *actor.ActorSystem, pid *actor.PID) actor.Process {
	p := Bound(pid)
	if wrapper, ok := p.(interface{ Unwrap() actor.Process }); ok {
		return wrapper.Unwrap()
	}
	if a, ok := p.(*actor.ActorProcess); p == nil || ok && Stopping(a) || !ok && IsRouter(p) && RouterStopping(p) {
		p, _ = system.ProcessRegistry.Get(pid)
	}
	return p
}

// Deliver sends a user message to a process that has been resolved, through sender middleware unless that is nil.
func Deliver(c actor.SenderContext, middleware actor.SenderFunc, pid *actor.PID, p actor.Process, message any) {
	if middleware == nil {
		p.SendUserMessage(pid, message)
		return
	}
	to := &pinned{Process: p, named: pid, pid: actor.PID{Address: pid.Address, Id: pid.Id, RequestId: pid.RequestId}}
	middleware(c, Bind(&to.pid, to), actor.WrapEnvelope(message))
}

// pinned hides a process's type. A PID that is bound to the actor itself is resolved by name again once that is told to stop.
type pinned struct {
	actor.Process
	named *actor.PID
	pid   actor.PID
}

// SendUserMessage implements actor.Process.
func (p *pinned) SendUserMessage(_ *actor.PID, message any) {
	p.Process.SendUserMessage(p.named, message)
}
