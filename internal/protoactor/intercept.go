package protoactor

import (
	"reflect"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// Protoactor accepts middleware only before an actor is spawned, and shows none of it what a stopped actor discards. This file attaches
// hooks to an actor that is already running.
//
// Protoactor reads the words that change without a lock, in any goroutine. Such a change is safe on amd64 and arm64 under two rules. It is
// one word, and a reader needs only what it reaches through that word, never a second change. And it makes no goroutine of the
// application read a field that it did not read before: sender middleware would make a timer's Send read the context's extras.

// Hooks stands between an actor's mailbox and the actor. An implementation embeds a Tap.
type Hooks interface {
	// The mailbox calls these methods instead of the actor's, which are in Tap.Invoker.
	actor.MessageInvoker
	// Restarted is called after the old incarnation's last handler, and before the new incarnation is created.
	Restarted()
	// Sending is offered the actor's sends, as Tap.InterceptSends describes, and reports whether it has sent the message.
	Sending(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) bool

	Base() *Tap
}

// Tap is the connection of Hooks to their actor. The actor owns it, so nothing has to be removed when that stops.
type Tap struct {
	// props is the actor's own copy. Its dispatcher, which protoactor reads only while spawning, is tapped.
	props actor.Props
	ready atomic.Bool // orders the creation of the hooks before their use
	entry actor.MessageInvoker
	// Invoker is the actor's context. It is nil unless the hooks are attached.
	Invoker actor.MessageInvoker
	System  *actor.ActorSystem
	Self    *actor.PID

	context decorator
	// One of these is set, depending on whether the actor has middleware or a decorator of its own.
	decorate actor.ContextDecoratorFunc
	send     actor.SenderFunc
	// guarded is set if the actor needs guardHandlers when it is told to stop. Owner: the actor's goroutine.
	guarded bool

	// Middleware is the actor's own sender middleware, or nil.
	Middleware actor.SenderFunc
	// WaitLimit is that of WithWaitLimit, or 0.
	WaitLimit time.Duration
}

// Base implements Hooks.
func (t *Tap) Base() *Tap { return t }

// Context returns the actor's context, without any decorator. It is nil unless the hooks are attached.
func (t *Tap) Context() actor.Context { return t.context.wholeContext }

// tapped marks the props of a Tap.
type tapped struct{ actor.Dispatcher }

var tappedMethods = methodsOf(new(tapped))

// Intercept returns the actor's hooks. If it has none, it attaches the result of create, and reports that. They see every message that the
// mailbox takes afterwards. create must leave the Tap untouched.
//
// It returns nil if the actor is still being spawned, or if its mailbox does not keep the actor in a field of type actor.MessageInvoker.
func Intercept(p *actor.ActorProcess, create func(*actor.ActorProcess) Hooks) (h Hooks, created bool) {
	invoker := invokerOf(boxOf(p))
	if invoker == nil {
		return nil, false
	}
	if c, ok := observeValue(invoker).(*hooked); ok && c.tap() != nil {
		return c.tap().context.hooks, false
	}
	attaching.Lock()
	defer attaching.Unlock()
	c := observeValue(invoker)
	if c, ok := c.(*hooked); ok {
		return c.tap().context.hooks, false
	}
	_, guarded := c.(*marked)
	if _, hooksDue := c.(*tracked); guarded || hooksDue {
		c = plainContext(wordsOf(&c).data)
	}
	l := &probed().context
	if c == nil || wordsOf(&c).methods != l.methods || observe(wordOf(l.self.of(wordsOf(&c).data))) == nil || MailboxOf(p).Spawning() {
		return nil, false
	}
	h = create(p)
	h.Base().guarded = guarded
	attach(h, c)
	publish(&wordsOf(invoker).methods, hookedMethods)
	return h, true
}

// attaching is held while hooks are attached to any actor.
var attaching sync.Mutex

// attach gives an actor the props of its hooks. It is hidden from the race detector, because a timer reads them without synchronizing.
//
//go:norace
func attach(h Hooks, invoker actor.MessageInvoker) {
	t, l, c := h.Base(), &probed().context, wordsOf(&invoker).data
	t.props, t.entry, t.Invoker, t.context = **l.props.of(c), h, invoker, decorator{invoker.(wholeContext), h}
	t.System, t.Self = t.context.ActorSystem(), *l.self.of(c)
	props := unsafe.Pointer(&t.props)
	produce := *l.producer.of(props)
	*l.producer.of(props) = func(system *actor.ActorSystem) actor.Actor {
		t.ready.Load()
		h.Restarted()
		return produce(system)
	}
	t.WaitLimit = waitLimitOf(*l.dispatcher.of(props))
	*l.dispatcher.of(props), t.Middleware = (*tapped)(nil), *l.sender.of(props)
	if t.Middleware == nil && *l.receiver.of(props) == nil && *l.decorator.of(props) == nil {
		t.decorate = func(actor.Context) actor.Context { return &t.context }
	} else {
		t.send = func(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) { t.sending(c, to, message) }
	}
	t.ready.Store(true)
	publish(wordOf(l.props.of(c)), props)
}

// wordOf returns the address of a pointer or a function value, as that of a word.
func wordOf[T any](v *T) *unsafe.Pointer { return (*unsafe.Pointer)(unsafe.Pointer(v)) }

// observeValue is observe for an interface that holds a pointer. It returns nil while only one of the two words is set.
func observeValue[Interface any](v *Interface) (value Interface) {
	if w := (words{observe(&wordsOf(v).methods), observe(&wordsOf(v).data)}); w.methods != nil && w.data != nil {
		*wordsOf(&value) = w
	}
	return value
}

// publishValue is publish for an interface that no other goroutine can reach yet.
func publishValue[Interface any](v *Interface, value Interface) {
	publish(&wordsOf(v).methods, wordsOf(&value).methods)
	publish(&wordsOf(v).data, wordsOf(&value).data)
}

// InterceptSends sets whether the hooks see what the next handlers send. Call it in the actor's goroutine.
//
// An actor with middleware or a decorator has had its context's extras since before its first handler, or creates them in each send. It
// gets sender middleware, for good. Any other gets a decorated context, so the hooks miss what it sends through one that it saved earlier.
// The decorator costs an envelope for each message that has none, which is why it can be turned off.
func (t *Tap) InterceptSends(on bool) {
	l, props := &probed().context, unsafe.Pointer(&t.props)
	switch {
	case t.decorate == nil:
		if sender := wordOf(l.sender.of(props)); on && *sender != *wordOf(&t.send) {
			publish(sender, *wordOf(&t.send))
		}
	case on:
		*l.decorator.of(props) = t.decorate
		if extras := *l.extras.of(wordsOf(&t.Invoker).data); extras != nil {
			*l.decorated.of(extras) = &t.context
		}
	default:
		*l.decorator.of(props) = nil
	}
}

// sending is that sender middleware.
func (t *Tap) sending(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) {
	switch t.ready.Load(); {
	case t.context.hooks.Sending(c, to, message):
	case t.Middleware != nil:
		t.Middleware(c, to, message)
	case SendsPlainly(c.ActorSystem().Root):
		c.ActorSystem().Root.Send(to, Bare(message))
	default:
		actor.NewRootContext(c.ActorSystem(), actor.EmptyMessageHeader).Send(to, Bare(message))
	}
}

// hooked is an actor's context under other methods, which lead to its hooks.
type hooked struct{ _ unsafe.Pointer }

var hookedMethods = func() unsafe.Pointer {
	invoker := actor.MessageInvoker(new(hooked))
	return wordsOf(&invoker).methods
}()

// tap returns nil if this processor does not see the new props yet.
func (c *hooked) tap() *Tap {
	l := &probed().context
	props := observe(wordOf(l.props.of(unsafe.Pointer(c))))
	if observe(&wordsOf(l.dispatcher.of(props)).methods) == tappedMethods && (*Tap)(props).ready.Load() {
		return (*Tap)(props)
	}
	return nil
}

// invoker returns the hooks, or else the context itself.
func (c *hooked) invoker() actor.MessageInvoker {
	if t := c.tap(); t != nil {
		return t.entry
	}
	return plainContext(unsafe.Pointer(c))
}

// plainContext returns an actor's context with protoactor's own methods.
func plainContext(context unsafe.Pointer) (invoker actor.MessageInvoker) {
	*wordsOf(&invoker) = words{probed().context.methods, context}
	return invoker
}

func (c *hooked) InvokeSystemMessage(message any) {
	if _, stop := message.(*actor.Stop); stop && c.tap() != nil && c.tap().guarded {
		c.tap().guarded = false
		guardHandlers(c.tap().Context())
	}
	c.invoker().InvokeSystemMessage(message)
}

func (c *hooked) InvokeUserMessage(message any)       { c.invoker().InvokeUserMessage(message) }
func (c *hooked) EscalateFailure(reason, message any) { c.invoker().EscalateFailure(reason, message) }

// Hookable reports whether Intercept can reach the actor, at the latest when that has been spawned.
func Hookable(p *actor.ActorProcess) bool {
	return MailboxOf(p).Spawning() || invokerOf(boxOf(p)) != nil
}

// invokerOf returns the field in which a mailbox keeps its actor, or nil.
func invokerOf(box actor.Mailbox) *actor.MessageInvoker {
	if reflect.TypeOf(box) == stock.box {
		return stock.invoker.of(wordsOf(&box).data)
	}
	if own, ok := box.(ownMailbox); ok {
		return own.Invoker()
	}
	return invokerIn(reflect.ValueOf(box), wrappers)
}

// wrappers is how deep a custom mailbox may nest others.
const wrappers = 4

var invokerType, mailboxType = reflect.TypeFor[actor.MessageInvoker](), reflect.TypeFor[actor.Mailbox]()

// invokerIn searches the fields of a custom mailbox, of the structs that it contains, and of the mailboxes and invokers that it wraps.
// A wrapped mailbox comes first, since that is the one which calls the actor.
func invokerIn(v reflect.Value, depth int) (found *actor.MessageInvoker) {
	switch {
	case !v.IsValid() || depth < 0:
	case v.Type() == invokerType && v.CanAddr():
		found = (*actor.MessageInvoker)(unsafe.Pointer(v.UnsafeAddr()))
		if held := observeValue(found); !isContext(held) {
			return invokerIn(reflect.ValueOf(held), depth)
		}
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			if inner := invokerIn(field, depth); inner != nil && (found == nil || field.Type().Implements(mailboxType)) {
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

// isContext reports whether an invoker is an actor's context, under any methods.
func isContext(invoker actor.MessageInvoker) bool {
	methods := wordsOf(&invoker).methods
	return methods == hookedMethods || methods == markedMethods || methods == trackedMethods || methods == probed().context.methods
}
