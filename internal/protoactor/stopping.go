package protoactor

import (
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// stateStopping is the first state of an actor's context in which it has begun to stop.
const stateStopping = 2

// StopGuard runs the handlers of an actor that has begun to stop. Protoactor never finishes a stop in which one of them panics.
type StopGuard struct {
	// Follow attaches hooks to an actor, in its goroutine. It returns nil if it cannot.
	Follow func(c actor.Context) *Tap
	// Run calls handler, and recovers its panic.
	Run func(c actor.Context, envelope *actor.MessageEnvelope, handler func())
}

// Apply returns a copy of props whose actors have the guard, as do their descendants. If a function of actor.WithOnInit panics, the name
// of its actor is free again.
func (g *StopGuard) Apply(props *actor.Props) *actor.Props {
	guarded := *props
	onInit := probed().context.onInit.of(unsafe.Pointer(&guarded))
	inits := *onInit
	*onInit = []func(actor.Context){func(c actor.Context) {
		g.install(c)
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

// install gives a new actor its own props, with the guard as the outermost receiver middleware. Middleware costs an envelope for each
// message, so an actor that can have hooks goes without it from Started until Stop.
func (g *StopGuard) install(c actor.Context) {
	l, context := &probed().context, wordsOf(&c).data
	props := unsafe.Pointer(new(**l.props.of(context)))
	g.inherit(props)
	receiver := l.receiver.of(props)
	own, next := *receiver, *receiver
	if next == nil {
		next = actor.ReceiverContext.Receive
	}
	var guard actor.ReceiverFunc
	guard = func(rc actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		if atomic.LoadInt32(l.state.of(context)) >= stateStopping {
			g.Run(c, envelope, func() { next(rc, envelope) })
			return
		}
		if _, started := envelope.Message.(*actor.Started); started {
			publish(wordOf(receiver), *wordOf(&own)) // first, because the hooks copy the props
			if t := g.Follow(c); t != nil {
				t.atStop = guard
				if own != nil { // hooks that came before Started, as a grain's do, have copied the guard
					publish(wordOf(l.receiver.of(unsafe.Pointer(&t.props))), *wordOf(&own))
				}
			} else {
				publish(wordOf(receiver), *wordOf(&guard))
			}
		}
		next(rc, envelope)
	}
	*receiver = guard
	publish(wordOf(l.props.of(context)), props)
}

// inherit adds spawn middleware that applies the guard to each child.
func (g *StopGuard) inherit(props unsafe.Pointer) {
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
		return spawn(system, id, g.Apply(child), by)
	}
}
