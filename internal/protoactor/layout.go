package protoactor

import (
	"errors"
	"fmt"
	"reflect"
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// field is the offset of a private field of type T.
type field[T any] uintptr

func (f field[T]) of(p unsafe.Pointer) *T { return (*T)(unsafe.Add(p, f)) }

// find looks the field up in the struct that t points to, and returns the field's type. A field[unsafe.Pointer] matches any pointer.
func (f *field[T]) find(t reflect.Type, name string, errs *error) reflect.Type {
	want := reflect.TypeFor[T]()
	if t != nil && t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct {
		found, ok := t.Elem().FieldByName(name)
		if ok && len(found.Index) == 1 &&
			(found.Type == want || want.Kind() == reflect.UnsafePointer && found.Type.Kind() == reflect.Pointer) {
			*f = field[T](found.Offset)
			return found.Type
		}
	}
	*errs = errors.Join(*errs, fmt.Errorf("%v has no field %s of type %s", t, name, want))
	return nil
}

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
		slots         field[[]boundedSlot]
	}
}

// boundedSlot mirrors one slot of actor.Bounded's ring. The slot for message number n is filled when position is n+1.
type boundedSlot struct {
	position uint64
	data     any
}

// findSlots locates the slots of actor.Bounded's ring, whose type is private.
func (l *mailboxLayout) findSlots(ring reflect.Type) error {
	slots, ok := ring.Elem().FieldByName("nodes")
	if ok = ok && slots.Type.Kind() == reflect.Slice; ok {
		have, want := slots.Type.Elem(), reflect.TypeFor[boundedSlot]()
		ok = have.Kind() == reflect.Struct && have.NumField() == want.NumField() &&
			have.Field(0).Type == want.Field(0).Type && have.Field(1).Type == want.Field(1).Type
	}
	if !ok {
		return fmt.Errorf("%v has no known slots", ring)
	}
	l.bounded.slots = field[[]boundedSlot](slots.Offset)
	return nil
}

var stock, errLayout = findMailbox()

func findMailbox() (l mailboxLayout, err error) {
	l.box = reflect.TypeOf(actor.Unbounded()())
	l.status.find(l.box, "schedulerStatus", &err)
	l.invoker.find(l.box, "invoker", &err)
	l.systemHead.find(l.system.find(l.box, "systemMailbox", &err), "head", &err)
	l.dispatcher.find(l.box, "dispatcher", &err)
	if l.middlewares.find(l.box, "middlewares", &err); err != nil {
		return l, err
	}
	queue, ok := l.box.Elem().FieldByName("userMailbox")
	if !ok || queue.Type.Kind() != reflect.Interface || reflect.TypeOf(actor.Bounded(2)()) != l.box {
		return l, fmt.Errorf("%s has no known queue of user messages", l.box)
	}
	l.queue = queue.Index

	u := &l.unbounded
	u.is = l.queueOf(actor.Unbounded()()).Type()
	ring := u.ring.find(u.is, "userMailbox", &err)
	u.lock.find(ring, "lock", &err)
	content := u.content.find(ring, "content", &err)
	u.slots.find(content, "buffer", &err)
	u.head.find(content, "head", &err)
	u.size.find(content, "mod", &err)

	b := &l.bounded
	b.is = l.queueOf(actor.Bounded(2)()).Type()
	b.dropping.find(b.is, "dropping", &err)
	ring = b.ring.find(b.is, "userMailbox", &err)
	b.in.find(ring, "queue", &err)
	b.out.find(ring, "dequeue", &err)
	if b.mask.find(ring, "mask", &err); err != nil {
		return l, err
	}
	return l, l.findSlots(ring)
}

func (l *mailboxLayout) queueOf(box actor.Mailbox) reflect.Value {
	return reflect.ValueOf(box).Elem().FieldByIndex(l.queue).Elem()
}
