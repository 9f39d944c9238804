package protoactor

import (
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// This file looks into protoactor: which mailbox an actor's process has, whether the process was told to stop, whether a mailbox is at
// work, and whether a system's root has sender middleware. None of that is exported, and nothing else tells when a message has been
// processed (see docs/decisions/0013-room-for-what-is-processed.md). It reads only, and only what protoactor itself reads atomically or
// never changes.

// inside says where these things are; found once, by name and type.
var inside, errInside = lookInside()

// offsets are where the fields are, in bytes from the beginning of what they are in.
type offsets struct{ mailbox, dead, sender uintptr }

// lookInside finds the fields. An error says that protoactor has changed.
func lookInside() (o offsets, err error) {
	process, root := reflect.TypeFor[actor.ActorProcess](), reflect.TypeFor[actor.RootContext]()
	for _, f := range []struct {
		in   reflect.Type
		name string
		of   reflect.Type
		at   *uintptr
	}{
		{process, "mailbox", reflect.TypeFor[actor.Mailbox](), &o.mailbox},
		{process, "dead", reflect.TypeFor[int32](), &o.dead},
		{root, "senderMiddleware", reflect.TypeFor[actor.SenderFunc](), &o.sender},
	} {
		field, ok := f.in.FieldByName(f.name)
		if !ok || field.Type != f.of {
			return offsets{}, fmt.Errorf("%s has no field %s of type %s", f.in, f.name, f.of)
		}
		*f.at = field.Offset
	}
	return o, nil
}

// SendsPlainly reports whether no middleware sees what the root sends.
func SendsPlainly(root *actor.RootContext) bool {
	return *(*actor.SenderFunc)(unsafe.Add(unsafe.Pointer(root), inside.sender)) == nil
}

// Mailbox is an actor's mailbox, as seen from outside.
type Mailbox struct {
	Box actor.Mailbox
	// status is what the mailbox is doing: idle or not. Nil: this kind of mailbox does not show it.
	status *int32
}

// mailboxIdle is the status of a mailbox that runs nothing.
const mailboxIdle = 0

// MailboxOf returns the mailbox of an actor.
func MailboxOf(p *actor.ActorProcess) Mailbox {
	box := *(*actor.Mailbox)(unsafe.Add(unsafe.Pointer(p), inside.mailbox))
	return Mailbox{Box: box, status: statusOf(box)}
}

// Stopping reports whether the process takes no messages, or soon will not.
func Stopping(p *actor.ActorProcess) bool {
	return atomic.LoadInt32((*int32)(unsafe.Add(unsafe.Pointer(p), inside.dead))) != 0
}

// Unprocessed returns how many user messages are not processed, at most. Where the mailbox does not show what it is
// doing, the one that the actor has in hand counts as processed.
func (m Mailbox) Unprocessed() int {
	n := max(m.Box.UserMessageCount(), 0)
	// In this order: a mailbox that is found empty and then idle has been through with everything.
	if m.status != nil && atomic.LoadInt32(m.status) != mailboxIdle {
		n++
	}
	return n
}

// statusOffsets are where each kind of mailbox keeps its status; -1: nowhere.
var statusOffsets sync.Map // by reflect.Type

func statusOf(box actor.Mailbox) *int32 {
	v := reflect.ValueOf(box)
	if v.Kind() != reflect.Pointer {
		return nil
	}
	offset, ok := statusOffsets.Load(v.Type())
	if !ok {
		offset = statusOffset(v.Type().Elem())
		statusOffsets.Store(v.Type(), offset)
	}
	at := offset.(int)
	if at < 0 {
		return nil
	}
	return (*int32)(unsafe.Add(v.UnsafePointer(), at))
}

// statusOffset knows protoactor's own mailbox only: in another's a field of that name may mean anything.
func statusOffset(t reflect.Type) int {
	own := reflect.TypeOf(actor.Unbounded()()).Elem()
	f, ok := own.FieldByName("schedulerStatus")
	if t != own || !ok || f.Type != reflect.TypeFor[int32]() {
		return -1
	}
	return int(f.Offset)
}
