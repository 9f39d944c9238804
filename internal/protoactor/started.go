package protoactor

import (
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// ownProps gives an actor a copy of its props, after change has edited it. Call it in actor.WithOnInit.
func ownProps(c actor.Context, change func(props unsafe.Pointer)) {
	field := probed().context.props.of(wordsOf(&c).data)
	props := unsafe.Pointer(new(**field))
	change(props)
	publish(wordOf(field), props)
}

// aroundStarted makes the actor's first Started call around, which must call start. props are the actor's own.
//
// It uses receiver middleware, and removes that before start. Middleware costs an envelope for each message, and Forward would pass on a
// Started that has an envelope.
func aroundStarted(c actor.Context, props unsafe.Pointer, around func(start func())) {
	receiver := probed().context.receiver.of(props)
	own := *receiver
	*receiver = func(rc actor.ReceiverContext, envelope *actor.MessageEnvelope) {
		if _, started := envelope.Message.(*actor.Started); !started {
			receive(own, rc, envelope)
			return
		}
		setReceiver(c, own)
		around(func() { c.(actor.MessageInvoker).InvokeUserMessage(envelope.Message) })
	}
}

// receive passes a message through receiver middleware, which may be nil.
func receive(middleware actor.ReceiverFunc, c actor.ReceiverContext, envelope *actor.MessageEnvelope) {
	if middleware == nil {
		c.Receive(envelope)
		return
	}
	middleware(c, envelope)
}

// setReceiver replaces the receiver middleware of an actor that has its own props. Call it in the actor's goroutine.
func setReceiver(c actor.Context, middleware actor.ReceiverFunc) {
	attaching.Lock() // hooks copy the props
	defer attaching.Unlock()
	publish(wordOf(receiverOf(c)), *wordOf(&middleware))
}

func receiverOf(c actor.Context) *actor.ReceiverFunc {
	l := &probed().context
	return l.receiver.of(observe(wordOf(l.props.of(wordsOf(&c).data))))
}
