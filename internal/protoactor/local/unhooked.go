package local

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// A custom mailbox may keep its actor where no hooks can be attached, as in a closure. Such an actor is followed from outside: a watch
// reports its stop, and its supervisor's event a restart. That event precedes the Restarting handler, and a custom strategy may omit it.
// Nothing reports a handler's panic, so a Turn may still run until the supervisor has decided.

// unhookedPrefix and an actor's id name its unhooked in the process registry. The prefix alone marks a system whose events are followed.
const unhookedPrefix = "railyard-$life/"

// stoppingPoll is how often an actor that waits for its children is watched again. Protoactor answers a Watch at once then.
const stoppingPoll = 50 * time.Millisecond

// unhooked is the Life and the watcher of such an actor. It is in the registry until the actor stops.
type unhooked struct{ Life }

// registering is held while an unhooked enters or leaves a registry.
var registering sync.Mutex

// Current returns the running incarnation of the process with that id, or nil if it is not an actor. It never blocks.
func Current(system *actor.ActorSystem, id string, process actor.Process) *Incarnation {
	p, isActor := process.(*actor.ActorProcess)
	if !isActor {
		return nil
	}
	if l := follow(p); l != nil {
		return l.incarnation()
	}
	if protoactor.Hookable(p) { // it is still being spawned, and a message now would wedge its mailbox
		return nil
	}
	registering.Lock()
	defer registering.Unlock()
	registry := system.ProcessRegistry
	if u := unhookedOf(system, id); u != nil && u.process == p {
		return u.incarnation()
	}
	if _, first := registry.Add(protoactor.Func(func(any) {}), unhookedPrefix); first {
		system.EventStream.Subscribe(func(event any) {
			if e, ok := event.(*actor.SupervisorEvent); ok {
				if u := unhookedOf(system, e.Child.GetId()); u != nil {
					u.supervised(e.Directive)
				}
			}
		})
	}
	u := &unhooked{Life{System: system, Self: system.NewLocalPID(id), process: p, unhooked: true}}
	registry.Remove(system.NewLocalPID(unhookedPrefix + id)) // that of an earlier actor with this id
	registry.Add(u, unhookedPrefix+id)
	u.watch()
	return u.incarnation()
}

func unhookedOf(system *actor.ActorSystem, id string) *unhooked {
	p, _ := system.ProcessRegistry.GetLocal(unhookedPrefix + id)
	u, _ := p.(*unhooked)
	return u
}

// supervised applies a supervisor's decision about the actor.
func (u *unhooked) supervised(directive actor.Directive) {
	if directive == actor.RestartDirective {
		u.endIncarnation()
	}
	if directive == actor.ResumeDirective {
		u.postSystem(protoactor.Continuation(nil, u.resumeTurns))
	}
}

func (u *unhooked) watch() {
	watcher := protoactor.BoundPID(u.System, unhookedPrefix+u.Self.Id, u)
	go func() { // a custom mailbox may block, or run the actor
		defer contain(u.System, u.Self)
		u.process.SendSystemMessage(nil, &actor.Watch{Watcher: watcher})
	}()
}

// SendSystemMessage implements actor.Process. The only message is the actor's Terminated.
func (u *unhooked) SendSystemMessage(pid *actor.PID, _ any) {
	if !Gone(u.System, u.Self.Id, u.process) {
		time.AfterFunc(stoppingPoll, u.watch)
		return
	}
	u.stopped.Store(true)
	u.endIncarnation()
	registering.Lock()
	defer registering.Unlock()
	if unhookedOf(u.System, u.Self.Id) == u {
		u.System.ProcessRegistry.Remove(pid)
	}
}

// SendUserMessage implements actor.Process.
func (*unhooked) SendUserMessage(*actor.PID, any) {}

// Stop implements actor.Process.
func (*unhooked) Stop(*actor.PID) {}
