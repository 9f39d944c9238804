package protoactor

import (
	"log/slog"
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// insideLayout describes the private fields of protoactor's exported types.
type insideLayout struct {
	mailbox field[actor.Mailbox]
	dead    field[int32]
	sender  field[actor.SenderFunc]
	process field[*actor.Process]
	logger  field[*slog.Logger]
}

var inside = findInside(new(finder))

func findInside(f *finder) (l insideLayout) {
	l.mailbox.find(reflect.TypeFor[*actor.ActorProcess](), "mailbox", f)
	l.dead.find(reflect.TypeFor[*actor.ActorProcess](), "dead", f)
	l.sender.find(reflect.TypeFor[*actor.RootContext](), "senderMiddleware", f)
	l.process.find(reflect.TypeFor[*actor.PID](), "p", f)
	l.logger.find(reflect.TypeFor[*actor.ActorSystem](), "logger", f)
	return l
}

// ReplaceLogger gives a system another logger, if it has the old one.
func ReplaceLogger(system *actor.ActorSystem, old, next *slog.Logger) {
	word := (*unsafe.Pointer)(unsafe.Pointer(inside.logger.of(unsafe.Pointer(system))))
	if observe(word) == unsafe.Pointer(old) {
		publish(word, unsafe.Pointer(next))
	}
}

// RootMiddleware returns the root's sender middleware, or nil.
func RootMiddleware(root *actor.RootContext) actor.SenderFunc {
	return *inside.sender.of(unsafe.Pointer(root))
}

// SendsPlainly reports whether no middleware sees what the root sends.
func SendsPlainly(root *actor.RootContext) bool { return RootMiddleware(root) == nil }

// Stopping reports whether the process takes no messages, or soon will not.
func Stopping(p *actor.ActorProcess) bool {
	return atomic.LoadInt32(inside.dead.of(unsafe.Pointer(p))) != 0
}

func cacheOf(pid *actor.PID) *unsafe.Pointer {
	return (*unsafe.Pointer)(unsafe.Pointer(inside.process.of(unsafe.Pointer(pid))))
}

// Bind makes a new PID lead to p, whether or not p is in the registry, and returns it. A copy of it is resolved by its id, and so is the
// PID itself if p is an actor that has been told to stop.
func Bind(pid *actor.PID, p actor.Process) *actor.PID {
	*cacheOf(pid) = unsafe.Pointer(&p)
	return pid
}

// BoundPID returns a local PID that is bound to p.
func BoundPID(system *actor.ActorSystem, id string, p actor.Process) *actor.PID {
	return Bind(system.NewLocalPID(id), p)
}

// Bound returns the process that a PID is bound to or has cached, or nil. The PID may be nil.
func Bound(pid *actor.PID) actor.Process {
	if pid != nil {
		if p := (*actor.Process)(atomic.LoadPointer(cacheOf(pid))); p != nil {
			return *p
		}
	}
	return nil
}

// Func is a process that calls a function with each user or system message, in the sender's goroutine. The function must not block.
type Func func(message any)

// SendUserMessage implements actor.Process.
func (f Func) SendUserMessage(_ *actor.PID, message any) { f(message) }

// SendSystemMessage implements actor.Process.
func (f Func) SendSystemMessage(_ *actor.PID, message any) { f(message) }

// Stop implements actor.Process.
func (Func) Stop(*actor.PID) {}
