package protoactor

import (
	"fmt"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// Flow control needs to know when a message has been processed, and whether posting one can block. Protoactor exports neither, so this
// package reads private fields (see docs/decisions/0013-credit-returns-when-processed.md). It accesses them as protoactor does:
// atomically, under their lock, or because they never change. Only FailFuture, AfterFuture, BoundPID, Mailbox.Rewrite and
// Mailbox.PostAndMove write.

// inside says where these things are; found once, by name and type.
var inside, errInside = lookInside()

// offsets are where the fields are, in bytes from the beginning of what they are in.
type offsets struct{ mailbox, dead, sender, process uintptr }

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
		{reflect.TypeFor[actor.PID](), "p", reflect.TypeFor[*actor.Process](), &o.process},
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

// Stopping reports whether the process takes no messages, or soon will not.
func Stopping(p *actor.ActorProcess) bool {
	return atomic.LoadInt32((*int32)(unsafe.Add(unsafe.Pointer(p), inside.dead))) != 0
}
