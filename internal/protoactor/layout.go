package protoactor

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// mailboxLayout describes protoactor's own mailbox, and the queues of actor.Unbounded and actor.Bounded.
type mailboxLayout struct {
	box         reflect.Type
	queue       []int // field index
	status      field[int32]
	dispatcher  field[actor.Dispatcher]
	middlewares field[[]actor.MailboxMiddleware]
	invoker     field[actor.MessageInvoker]

	system, systemHead field[unsafe.Pointer]

	unbounded struct {
		is            reflect.Type
		ring, content field[unsafe.Pointer]
		lock          field[sync.Mutex]
		slots         field[[]any]
		head, size    field[int64]
	}
	bounded struct {
		is            reflect.Type
		ring          field[unsafe.Pointer]
		dropping      field[bool]
		in, out, mask field[uint64]
	}
}

var stock = findMailbox(new(finder))

func findMailbox(f *finder) (l mailboxLayout) {
	l.box = reflect.TypeOf(actor.Unbounded()())
	l.status.find(l.box, "schedulerStatus", f)
	l.invoker.find(l.box, "invoker", f)
	l.systemHead.find(l.system.find(l.box, "systemMailbox", f), "head", f)
	l.dispatcher.find(l.box, "dispatcher", f)
	l.middlewares.find(l.box, "middlewares", f)
	l.queue = f.field(l.box, "userMailbox", func(t reflect.Type) bool {
		return t.Kind() == reflect.Interface && reflect.TypeOf(actor.Bounded(2)()) == l.box
	}).Index
	if l.queue == nil {
		return l
	}

	u := &l.unbounded
	u.is = l.queueOf(actor.Unbounded()()).Type()
	ring := u.ring.find(u.is, "userMailbox", f)
	u.lock.find(ring, "lock", f)
	content := u.content.find(ring, "content", f)
	u.slots.find(content, "buffer", f)
	u.head.find(content, "head", f)
	u.size.find(content, "mod", f)

	b := &l.bounded
	b.is = l.queueOf(actor.Bounded(2)()).Type()
	b.dropping.find(b.is, "dropping", f)
	ring = b.ring.find(b.is, "userMailbox", f)
	b.in.find(ring, "queue", f)
	b.out.find(ring, "dequeue", f)
	b.mask.find(ring, "mask", f)
	return l
}

func (l *mailboxLayout) queueOf(box actor.Mailbox) reflect.Value {
	return reflect.ValueOf(box).Elem().FieldByIndex(l.queue).Elem()
}
