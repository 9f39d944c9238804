package protoactor

import (
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/ctxext"
)

// Protoactor accepts middleware only before an actor is spawned, and shows none of it what a stopped actor discards. This file attaches
// hooks to an actor that is already running.
//
// Protoactor reads the fields involved without a lock, in any goroutine. So each change publishes one word, and the actor works with any
// combination of old and new words. Whoever posts a message after a change, and the handler of that message, see all of it. The functions
// that access these words are hidden from the race detector.

// contextLayout describes protoactor's actor context, and the parts of it that hooks replace.
type contextLayout struct {
	is      reflect.Type
	methods unsafe.Pointer // of the context as an actor.MessageInvoker
	state   field[int32]
	props   field[*actor.Props]

	extras     field[unsafe.Pointer]
	extrasType reflect.Type
	decorated  field[actor.Context]
	extensions field[*ctxext.ContextExtensions]

	producer   field[actor.ProducerWithActorSystem]
	sender     field[actor.SenderFunc]
	dispatcher field[actor.Dispatcher]
}

func findContext(is reflect.Type, f *finder) contextLayout {
	l := contextLayout{is: is}
	l.state.find(is, "state", f)
	props := l.props.find(is, "props", f)
	l.producer.find(props, "producer", f)
	l.sender.find(props, "senderMiddlewareChain", f)
	l.dispatcher.find(props, "dispatcher", f)
	l.extrasType = l.extras.find(is, "extras", f)
	l.decorated.find(l.extrasType, "context", f)
	l.extensions.find(l.extrasType, "extensions", f)
	return l
}

// Ending reports whether the actor is stopping or restarting. Call it inside Receive. It reports false for a context that middleware has
// replaced.
func Ending(c actor.SpawnerContext) bool {
	l := &probed().context
	return reflect.TypeOf(c) == l.is && atomic.LoadInt32(l.state.of(reflect.ValueOf(c).UnsafePointer())) != 0
}

// Hooks stands between an actor's mailbox and the actor. An implementation embeds a Tap.
type Hooks interface {
	// The mailbox calls these methods instead of the actor's, which are in Tap.Invoker.
	actor.MessageInvoker
	// Restarted is called after the old incarnation's last handler, and before the new incarnation is created.
	Restarted()
	// Sending replaces each send by the actor, after InterceptSends. It passes the message on with Tap.Send.
	Sending(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope)

	actor.Dispatcher
	Base() *Tap
}

// Tap is the connection of Hooks to their actor. The actor owns it, so nothing has to be removed when that stops.
type Tap struct {
	// props is the actor's own copy. Its dispatcher, which protoactor reads only while spawning, leads back to the hooks.
	props actor.Props
	// Context and Invoker are the actor's context. Invoker is nil unless the hooks are attached.
	Context Identity
	Invoker actor.MessageInvoker

	sender actor.SenderFunc // the actor's own middleware, or nil
	ready  atomic.Bool      // orders the creation of the hooks before their use
	sends  atomic.Bool
}

// Identity is the part of an actor's context that any goroutine may use.
type Identity interface {
	ActorSystem() *actor.ActorSystem
	Self() *actor.PID
}

// Base implements Hooks.
func (t *Tap) Base() *Tap { return t }

// Schedule implements actor.Dispatcher. It is never called.
func (*Tap) Schedule(func()) {}

// Throughput implements actor.Dispatcher.
func (*Tap) Throughput() int { return 0 }

// attaching is held while hooks are attached to any actor.
var attaching sync.Mutex

// Intercept returns the actor's hooks. If it has none, it attaches the result of create, and reports that. They see every message that the
// mailbox takes afterwards. create must be marked go:norace too, since it allocates the Tap.
//
// It returns nil if the actor is still being spawned, or if its mailbox does not keep the actor in a field of type actor.MessageInvoker.
//
//go:norace
func Intercept(p *actor.ActorProcess, create func(*actor.ActorProcess) Hooks) (h Hooks, created bool) {
	invoker := invokerOf(boxOf(p))
	if invoker == nil {
		return nil, false
	}
	w, l := wordsOf(invoker), &probed().context
	if w.methods == hookedMethods {
		if h, ok := (*hooked)(w.data).invoker().(Hooks); ok {
			return h, false
		}
	}
	attaching.Lock()
	defer attaching.Unlock()
	if w.methods == hookedMethods {
		return (*hooked)(w.data).invoker().(Hooks), false
	}
	if w.methods != l.methods || w.data == nil {
		return nil, false
	}
	h = create(p)
	t := h.Base()
	t.Invoker = *invoker
	t.Context = t.Invoker.(Identity)
	t.props = **l.props.of(w.data)
	props := unsafe.Pointer(&t.props)
	produce := *l.producer.of(props)
	*l.producer.of(props) = restarter(h, produce)
	*l.dispatcher.of(props), t.sender = h, *l.sender.of(props)
	t.ready.Store(true)
	publish(wordOf(l.props.of(w.data)), unsafe.Pointer(*l.props.of(w.data)), props)
	publish(&w.methods, l.methods, hookedMethods)
	return h, true
}

// wordOf returns the address of a pointer or a function value, as that of a word.
func wordOf[T any](v *T) *unsafe.Pointer { return (*unsafe.Pointer)(unsafe.Pointer(v)) }

//go:norace
func restarter(h Hooks, produce actor.ProducerWithActorSystem) actor.ProducerWithActorSystem {
	return func(system *actor.ActorSystem) actor.Actor {
		h.Base().ready.Load()
		h.Restarted()
		return produce(system)
	}
}

// InterceptSends has the hooks see what the actor sends from now on. Call it in the actor's goroutine, unless the actor is a router's.
//
//go:norace
func (t *Tap) InterceptSends(h Hooks) {
	if t.sends.Load() {
		return
	}
	attaching.Lock()
	defer attaching.Unlock()
	l := &probed().context
	// With middleware, a send creates the context's extras if there are none. That is not safe in the goroutine of a timer or a router.
	// A router's actor may be creating its own just now, and those must win: they may hold a watcher.
	if extras := l.extras.of(wordsOf(&t.Invoker).data); *extras == nil {
		made := reflect.New(l.extrasType.Elem()).UnsafePointer()
		*l.decorated.of(made), *l.extensions.of(made) = t.Invoker.(actor.Context), ctxext.NewContextExtensions()
		publish(extras, nil, made)
	}
	send := func(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) {
		t.ready.Load()
		h.Sending(c, to, message)
	}
	sender := wordOf(l.sender.of(unsafe.Pointer(&t.props)))
	publish(sender, *sender, *wordOf(&send))
	t.sends.Store(true)
}

// Send sends a message as the actor would without hooks.
func (t *Tap) Send(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) {
	if t.sender != nil {
		t.sender(c, to, message)
		return
	}
	root := c.ActorSystem().Root
	if !SendsPlainly(root) {
		root = actor.NewRootContext(c.ActorSystem(), actor.EmptyMessageHeader)
	}
	if message.Header == nil && message.Sender == nil { // protoactor has wrapped it for the hooks
		root.Send(to, message.Message)
	} else {
		root.Send(to, message)
	}
}

// hooked is an actor's context under other methods, which lead to its hooks.
type hooked struct{ _ unsafe.Pointer }

var hookedMethods = func() unsafe.Pointer {
	invoker := actor.MessageInvoker(new(hooked))
	return wordsOf(&invoker).methods
}()

// invoker returns the hooks, or the context itself if this processor does not see them yet.
//
//go:norace
func (c *hooked) invoker() (invoker actor.MessageInvoker) {
	l := &probed().context
	props := unsafe.Pointer(*l.props.of(unsafe.Pointer(c)))
	if h, ok := (*l.dispatcher.of(props)).(Hooks); ok && (*Tap)(props).ready.Load() {
		return h
	}
	*wordsOf(&invoker) = words{l.methods, unsafe.Pointer(c)}
	return invoker
}

func (c *hooked) InvokeSystemMessage(message any)     { c.invoker().InvokeSystemMessage(message) }
func (c *hooked) InvokeUserMessage(message any)       { c.invoker().InvokeUserMessage(message) }
func (c *hooked) EscalateFailure(reason, message any) { c.invoker().EscalateFailure(reason, message) }

// Hookable reports whether Intercept can reach the actor, at the latest when that has been spawned.
func Hookable(p *actor.ActorProcess) bool { return invokerOf(boxOf(p)) != nil }

// invokerOf returns the field in which a mailbox keeps its actor, or nil.
func invokerOf(box actor.Mailbox) *actor.MessageInvoker {
	if reflect.TypeOf(box) == stock.box {
		return stock.invoker.of(wordsOf(&box).data)
	}
	if own, ok := box.(ownMailbox); ok {
		return own.Invoker()
	}
	const wrappers = 4 // how deep a custom mailbox may nest others
	return invokerIn(reflect.ValueOf(box), wrappers)
}

var invokerType, mailboxType = reflect.TypeFor[actor.MessageInvoker](), reflect.TypeFor[actor.Mailbox]()

// invokerIn searches the fields of a custom mailbox, of the structs that it contains, and of the mailboxes and invokers that it wraps.
// A wrapped mailbox comes first, since that is the one which calls the actor.
func invokerIn(v reflect.Value, depth int) (found *actor.MessageInvoker) {
	switch {
	case !v.IsValid() || depth < 0:
	case v.Type() == invokerType && v.CanAddr():
		if found = (*actor.MessageInvoker)(unsafe.Pointer(v.UnsafeAddr())); holdsContext(found) {
			return found
		}
		return invokerIn(wrapperIn(found), depth)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if inner := invokerIn(v.Field(i), depth); inner != nil && (found == nil || v.Field(i).Type().Implements(mailboxType)) {
				found = inner
			}
		}
	case v.Kind() == reflect.Interface && v.Type().Implements(mailboxType):
		return invokerIn(v.Elem(), depth)
	case v.Kind() == reflect.Pointer && (v.Type().Implements(mailboxType) || v.Type().Implements(invokerType)):
		return invokerIn(v.Elem(), depth-1)
	}
	return found
}

//go:norace
func holdsContext(invoker *actor.MessageInvoker) bool {
	methods := wordsOf(invoker).methods
	return methods == hookedMethods || methods == probed().context.methods
}

//go:norace
func wrapperIn(invoker *actor.MessageInvoker) reflect.Value { return reflect.ValueOf(*invoker) }
