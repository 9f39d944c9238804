package protoactor

import (
	"reflect"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

var defaultDispatcher = reflect.TypeOf(actor.NewDefaultDispatcher(1))

// Concurrent reports whether the dispatcher is protoactor's default, which runs actors in goroutines of their own.
func Concurrent(d actor.Dispatcher) bool { return reflect.TypeOf(d) == defaultDispatcher }

// Runner runs each task concurrently with its caller and with all other tasks, as the go statement does.
type Runner interface{ Go(task func()) }

// runnerDispatcher is protoactor's default dispatcher with another source of goroutines.
type runnerDispatcher struct {
	Runner
	throughput int
}

func (d *runnerDispatcher) Schedule(task func()) { d.Go(task) }
func (d *runnerDispatcher) Throughput() int      { return d.throughput }

// words is the representation of a value of an interface type with methods.
type words struct{ methods, data unsafe.Pointer }

func wordsOf[Interface any](v *Interface) *words { return (*words)(unsafe.Pointer(v)) }

func methodsOf(d actor.Dispatcher) unsafe.Pointer { return wordsOf(&d).methods }

var defaultMethods, runnerMethods = methodsOf(actor.NewDefaultDispatcher(1)), methodsOf(new(runnerDispatcher))

// dispatcherMethods identifies the type of the dispatcher of protoactor's own mailbox. The spawner or PostAndMove may be setting it.
func dispatcherMethods(box unsafe.Pointer) unsafe.Pointer {
	w := wordsOf(stock.dispatcher.of(box))
	methods := observe(&w.methods)
	if methods == defaultMethods && observe(&w.data) == nil { // only one of the two words is written
		return nil
	}
	if methods != runnerMethods { // orders the caller after the spawn, if that has posted Started (decision 0027)
		atomic.LoadPointer(stock.systemHead.of(*stock.system.of(box)))
	}
	return methods
}

// Spawning reports whether the process cannot take messages yet, although protoactor has registered its name. Posting to protoactor's
// mailbox before it has a dispatcher would panic, and the mailbox would never run.
func (m Mailbox) Spawning() bool {
	if m.Detached {
		return false
	}
	if m.router != nil {
		_, starting := senderOf(m.router)
		return starting
	}
	if own, ok := m.Box.(ownMailbox); ok {
		return observeValue(own.Invoker()) == nil
	}
	return m.stock != nil && dispatcherMethods(m.stock) == nil
}

// Movable reports whether this is protoactor's unbounded mailbox, and still has the default dispatcher.
func (m Mailbox) Movable() bool {
	return m.Prompt && m.status != nil && dispatcherMethods(reflect.ValueOf(m.Box).UnsafePointer()) == defaultMethods
}

// PostAndMove posts a user message to a Movable mailbox. If that is idle, it runs on r from now on.
//
// Protoactor reads the dispatcher only after it has set the mailbox's status, so whoever sets the status may replace the dispatcher.
// Messages that others post meanwhile do not schedule the mailbox; the one posted here does.
func (m Mailbox) PostAndMove(message any, r Runner) {
	if atomic.CompareAndSwapInt32(m.status, 0, 1) {
		if current := stock.dispatcher.of(reflect.ValueOf(m.Box).UnsafePointer()); Concurrent(*current) {
			next := actor.Dispatcher(&runnerDispatcher{r, (*current).Throughput()})
			atomic.StorePointer(&wordsOf(current).data, wordsOf(&next).data)
			atomic.StorePointer(&wordsOf(current).methods, wordsOf(&next).methods)
		}
		atomic.StoreInt32(m.status, 0)
	}
	m.Box.PostUserMessage(message)
}
