package protoactor

import (
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// stateStopping is the first state of an actor's context in which it has begun to stop.
const stateStopping = 2

// CleanUp has what the guard needs from package local, which sets it when it is initialized.
var CleanUp StopGuard

// StopGuard runs the handlers of an actor that has begun to stop. Protoactor never finishes a stop in which one of them panics.
type StopGuard struct {
	// Follow attaches hooks to an actor, in its goroutine.
	Follow func(c actor.Context)
	// Run calls handler, and recovers its panic.
	Run func(c actor.Context, envelope *actor.MessageEnvelope, handler func())
}

// GuardStops returns a copy of props whose actors have the guard, as do their descendants. If a function of actor.WithOnInit panics, the
// name of its actor is free again.
func GuardStops(props *actor.Props) *actor.Props {
	guarded := *props
	onInit := probed().context.onInit.of(unsafe.Pointer(&guarded))
	inits := *onInit
	*onInit = []func(actor.Context){func(c actor.Context) {
		installGuard(c)
		returned := false
		defer func() {
			if !returned {
				c.ActorSystem().ProcessRegistry.Remove(c.Self())
			}
		}()
		for _, init := range inits {
			init(c)
		}
		returned = true
	}}
	return &guarded
}

// Reproduce changes the producer of props to one that calls around with the former one.
func Reproduce(props *actor.Props, around func(produce func() actor.Actor) actor.Actor) {
	producer := probed().context.producer.of(unsafe.Pointer(props))
	produce := *producer
	*producer = func(system *actor.ActorSystem) actor.Actor {
		return around(func() actor.Actor { return produce(system) })
	}
}

// installGuard has a new actor marked at its start. Hooks would more than double its memory, so it gets those only when it stops or
// panics. An actor whose mailbox allows no hooks has the guard as middleware from its start.
func installGuard(c actor.Context) {
	ownProps(c, func(props unsafe.Pointer) {
		inheritGuard(props)
		aroundStarted(c, props, func(start func()) {
			if !mark(c) {
				defer guardHandlers(c)
			}
			start()
		})
	})
}

// mark makes the actor's mailbox call guardHandlers before each Stop, and reports whether that is possible.
func mark(c actor.Context) bool {
	process, _ := c.ActorSystem().ProcessRegistry.GetLocal(c.Self().Id)
	p, isActor := process.(*actor.ActorProcess)
	if !isActor {
		return false
	}
	invoker := invokerOf(boxOf(p))
	if invoker == nil {
		return false
	}
	attaching.Lock()
	defer attaching.Unlock()
	held := observeValue(invoker)
	if wordsOf(&held).data != wordsOf(&c).data {
		return false
	}
	if h, ok := held.(*hooked); ok {
		h.tap().guarded = true
	} else {
		publish(&wordsOf(invoker).methods, markedMethods)
	}
	return true
}

// guardHandlers makes the guard the actor's outermost receiver middleware. Call it in the actor's goroutine.
func guardHandlers(c actor.Context) {
	state := probed().context.state.of(wordsOf(&c).data)
	own := *receiverOf(c)
	setReceiver(c, func(rc actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		if atomic.LoadInt32(state) < stateStopping {
			receive(own, rc, envelope)
			return
		}
		CleanUp.Run(c, envelope, func() { receive(own, rc, envelope) })
	})
}

// marked is the context of a guarded actor that has no hooks yet, under other methods.
type marked struct{ _ unsafe.Pointer }

var markedMethods = func() unsafe.Pointer {
	invoker := actor.MessageInvoker(new(marked))
	return wordsOf(&invoker).methods
}()

// withHooks attaches hooks, and returns what the mailbox calls from then on.
func (c *marked) withHooks() actor.MessageInvoker {
	CleanUp.Follow(plainContext(unsafe.Pointer(c)).(actor.Context))
	return (*hooked)(c)
}

func (c *marked) InvokeSystemMessage(message any) {
	if _, stop := message.(*actor.Stop); stop {
		c.withHooks().InvokeSystemMessage(message)
		return
	}
	plainContext(unsafe.Pointer(c)).InvokeSystemMessage(message)
}

func (c *marked) InvokeUserMessage(message any) {
	plainContext(unsafe.Pointer(c)).InvokeUserMessage(message)
}

// EscalateFailure runs while the mailbox recovers, so the hooks can still log the panic's stack.
func (c *marked) EscalateFailure(reason, message any) { c.withHooks().EscalateFailure(reason, message) }

// inheritGuard adds spawn middleware that applies the guard to each child.
func inheritGuard(props unsafe.Pointer) {
	l := &probed().context
	next := *l.spawning.of(props)
	*l.spawning.of(props) = func(system *actor.ActorSystem, id string, child *actor.Props, by actor.SpawnerContext) (*actor.PID, error) {
		spawn := next
		if spawn == nil {
			spawn = *l.spawner.of(unsafe.Pointer(child))
		}
		if spawn == nil {
			spawn = actor.DefaultSpawner
		}
		return spawn(system, id, GuardStops(child), by)
	}
}
