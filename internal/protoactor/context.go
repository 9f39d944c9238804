package protoactor

import (
	"log/slog"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// contextLayout describes protoactor's actor context, the parts of it that hooks replace, and the message that continues a handler.
type contextLayout struct {
	is      reflect.Type
	methods unsafe.Pointer // of the context as an actor.MessageInvoker
	state   field[int32]
	message field[any]
	self    field[*actor.PID]
	props   field[*actor.Props]

	extras     field[unsafe.Pointer]
	extrasType reflect.Type
	decorated  field[actor.Context]

	producer   field[actor.ProducerWithActorSystem]
	sender     field[actor.SenderFunc]
	receiver   field[actor.ReceiverFunc]
	decorator  field[actor.ContextDecoratorFunc]
	dispatcher field[actor.Dispatcher]
	onInit     field[[]func(actor.Context)]
	spawner    field[actor.SpawnFunc]
	spawning   field[actor.SpawnFunc]

	continuation reflect.Type
	continues    field[func()]
	restores     field[any]
}

func findContext(is, continuation reflect.Type, f *finder) contextLayout {
	l := contextLayout{is: is, continuation: continuation}
	l.state.find(is, "state", f)
	l.self.find(is, "self", f)
	l.message.find(is, "messageOrEnvelope", f)
	props := l.props.find(is, "props", f)
	l.producer.find(props, "producer", f)
	l.sender.find(props, "senderMiddlewareChain", f)
	l.receiver.find(props, "receiverMiddlewareChain", f)
	l.decorator.find(props, "contextDecoratorChain", f)
	l.dispatcher.find(props, "dispatcher", f)
	l.onInit.find(props, "onInit", f)
	l.spawner.find(props, "spawner", f)
	l.spawning.find(props, "spawnMiddlewareChain", f)
	l.extrasType = l.extras.find(is, "extras", f)
	l.decorated.find(l.extrasType, "context", f)
	l.continues.find(continuation, "f", f)
	l.restores.find(continuation, "message", f)
	return l
}

// Ending reports whether the actor is stopping or restarting. It reports false for a context that is decorated.
func Ending(c actor.SpawnerContext) bool {
	l := &probed().context
	return reflect.TypeOf(c) == l.is && atomic.LoadInt32(l.state.of(wordsOf(&c).data)) != 0
}

// Current returns the message in hand, in its envelope if it has one.
func Current(c actor.Context) any {
	if l := &probed().context; reflect.TypeOf(c) == l.is {
		return *l.message.of(wordsOf(&c).data)
	}
	envelope := &actor.MessageEnvelope{Message: c.Message(), Sender: c.Sender()}
	if header := c.MessageHeader(); header != nil {
		envelope.Header = header.ToMap()
	}
	return envelope
}

// Continuation returns a system message that has the actor call f with a Current message in hand. ReenterAfter makes the same message,
// but sends it to the actor's name, which may be a successor's by then.
func Continuation(message any, f func()) any {
	l := &probed().context
	made := reflect.New(l.continuation.Elem())
	*l.continues.of(made.UnsafePointer()), *l.restores.of(made.UnsafePointer()) = f, message
	return made.Interface()
}

// wholeContext has all that an actor can assert its context to.
type wholeContext interface {
	actor.Context
	actor.Supervisor
	actor.MessageInvoker
}

// decorator is the context of an actor without middleware. It shows the hooks each send that names another sender than the actor.
type decorator struct {
	wholeContext
	hooks Hooks
}

// Send implements actor.Context.
func (d *decorator) Send(to *actor.PID, message any) {
	if envelope, ok := message.(*actor.MessageEnvelope); !ok || !d.hooks.Sending(d.wholeContext, to, envelope) {
		d.wholeContext.Send(to, message)
	}
}

// RequestWithCustomSender implements actor.Context.
func (d *decorator) RequestWithCustomSender(to *actor.PID, message any, sender *actor.PID) {
	d.Send(to, &actor.MessageEnvelope{Message: message, Sender: sender})
}

// Forward implements actor.Context.
func (d *decorator) Forward(to *actor.PID) {
	message := Bare(Current(d.wholeContext))
	if _, system := message.(actor.SystemMessage); system { // protoactor's own check does not see through the envelope
		d.Logger().Error("a system message cannot be forwarded", slog.Any("message", message))
		return
	}
	d.Send(to, message)
}

// Bare removes the empty envelope in which protoactor passes a message to middleware and decorators.
func Bare(message any) any {
	if envelope, ok := message.(*actor.MessageEnvelope); ok && envelope.Header == nil && envelope.Sender == nil {
		return envelope.Message
	}
	return message
}
