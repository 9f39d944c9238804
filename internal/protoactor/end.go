package protoactor

import (
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
)

// This file ends the parts of an actor system, for the test kit.

// Actors returns the system's actors by id.
func Actors(system *actor.ActorSystem) map[string]*actor.ActorProcess {
	all := make(map[string]*actor.ActorProcess)
	for _, table := range system.ProcessRegistry.LocalPIDs.LocalPIDs {
		table.IterCb(func(id string, p any) {
			if a, ok := p.(*actor.ActorProcess); ok {
				all[id] = a
			}
		})
	}
	return all
}

// StopActors tells every actor of the system to stop, and returns. It calls then once all have run their Stopped handlers, including
// those that were spawned meanwhile.
func StopActors(system *actor.ActorSystem, then func()) {
	actors := Actors(system)
	if len(actors) == 0 {
		then()
		return
	}
	w := &lastTerminated{then: func() { StopActors(system, then) }}
	w.left.Store(int64(len(actors)))
	watcher := BoundPID(system, "railyard-stopper", w)
	for _, p := range actors { // all first: an actor that is already stopping answers a Watch at once
		p.SendSystemMessage(nil, &actor.Watch{Watcher: watcher})
	}
	for id, p := range actors {
		p.Stop(system.NewLocalPID(id))
	}
}

// lastTerminated is a watcher that calls then after a number of Terminated messages.
type lastTerminated struct {
	left atomic.Int64
	then func()
}

func (w *lastTerminated) SendSystemMessage(*actor.PID, any) {
	if w.left.Add(-1) == 0 {
		w.then()
	}
}

func (*lastTerminated) SendUserMessage(*actor.PID, any) {}
func (*lastTerminated) Stop(*actor.PID)                 {}

// Freeze keeps an actor from handling any further message, lifecycle messages and continuations included. Its mailbox discards them. A
// handler that is running goes on. Freeze reports false if it does not find where the mailbox keeps its actor.
func Freeze(p *actor.ActorProcess) bool {
	const wrappers = 4 // how deep a custom mailbox may nest another
	return freezeIn(reflect.ValueOf(boxOf(p)), wrappers)
}

var invokerType, mailboxType = reflect.TypeFor[actor.MessageInvoker](), reflect.TypeFor[actor.Mailbox]()

// freezeIn disconnects every actor.MessageInvoker among the fields of a mailbox, of the structs that it contains, and of the mailboxes
// that it wraps.
func freezeIn(v reflect.Value, depth int) (found bool) {
	switch {
	case !v.IsValid() || depth < 0:
	case v.Type() == invokerType && v.CanAddr():
		disconnect((*actor.MessageInvoker)(unsafe.Pointer(v.UnsafeAddr())))
		return true
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			found = freezeIn(v.Field(i), depth) || found
		}
	case v.Kind() == reflect.Interface && v.Type().Implements(mailboxType):
		return freezeIn(v.Elem(), depth)
	case v.Kind() == reflect.Pointer && v.Type().Implements(mailboxType):
		return freezeIn(v.Elem(), depth-1)
	}
	return found
}

// disconnect replaces the invoker's methods by ones that do nothing and ignore their receiver. The mailbox may be reading the invoker
// without a lock. That is harmless, because only one word changes, and either value is valid with the other word.
//
//go:norace
func disconnect(invoker *actor.MessageInvoker) {
	none := actor.MessageInvoker((*noInvoker)(nil))
	(*words)(unsafe.Pointer(invoker)).methods = (*words)(unsafe.Pointer(&none)).methods
}

type noInvoker struct{}

func (*noInvoker) InvokeSystemMessage(any)  {}
func (*noInvoker) InvokeUserMessage(any)    {}
func (*noInvoker) EscalateFailure(any, any) {}

// Protoactor's remote logs RemoteStarting when its gRPC server exists and does not serve yet. Later versions log RemoteStopped if it has
// been stopped by then.
const (
	RemoteStarting = "Starting Proto.Actor server"
	RemoteStopped  = "gRPC server stopped"
)

// StopRemoteServer stops the gRPC server of the system's remote, and reports whether it found it. Called while RemoteStarting is being
// logged, it makes the server close its socket instead of accepting on it.
func StopRemoteServer(system *actor.ActorSystem) bool {
	field := reflect.ValueOf(remote.GetRemote(system)).Elem().FieldByName("s")
	if field.Kind() != reflect.Pointer || field.IsNil() {
		return false
	}
	server, ok := reflect.TypeAssert[interface{ Stop() }](reflect.NewAt(field.Type().Elem(), field.UnsafePointer()))
	if ok {
		server.Stop()
	}
	return ok
}
