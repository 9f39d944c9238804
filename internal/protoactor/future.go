package protoactor

import (
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// futureLayout describes the process behind protoactor's futures. The lock of cond guards the other fields.
type futureLayout struct {
	is          reflect.Type
	cond        field[*sync.Cond]
	pid         field[*actor.PID]
	done        field[bool]
	err         field[error]
	pipes       field[[]*actor.PID]
	completions field[[]func(any, error)]
}

// knownFuture is learned from the first future seen, since making one takes an actor system.
var knownFuture atomic.Pointer[futureLayout]

// asFuture returns the layout and address of a future, or nil for any other process.
func asFuture(p actor.Process) (*futureLayout, unsafe.Pointer) {
	l := knownFuture.Load()
	if l == nil && isType(p, actorPackage, "futureProcess") {
		l = &futureLayout{is: reflect.TypeOf(p)}
		var err error
		embedded := reflect.PointerTo(l.is.Elem().Field(0).Type)
		l.cond.find(embedded, "cond", &err)
		l.pid.find(embedded, "pid", &err)
		l.done.find(embedded, "done", &err)
		l.err.find(embedded, "err", &err)
		l.pipes.find(embedded, "pipes", &err)
		l.completions.find(embedded, "completions", &err)
		if err != nil {
			return nil, nil
		}
		knownFuture.Store(l)
	}
	if l == nil || reflect.TypeOf(p) != l.is {
		return nil, nil
	}
	return l, reflect.ValueOf(p).UnsafePointer()
}

// IsPlainFuture reports whether the process is a future that is not piped to other PIDs, so that completing it cannot block.
func IsPlainFuture(p actor.Process) bool {
	l, f := asFuture(p)
	if l == nil {
		return false
	}
	lock, ok := (*l.cond.of(f)).L.(*sync.Mutex)
	if !ok || !lock.TryLock() { // a future holds its lock while it sends to a pipe, which may be a full mailbox
		return false
	}
	defer lock.Unlock()
	return len(*l.pipes.of(f)) == 0
}

// FailFuture completes a future with err, unless it is complete. Protoactor's API offers only its own two errors, and its cluster
// retries after both. It does nothing to any other process. It may block unless IsPlainFuture.
func FailFuture(p actor.Process, err error) {
	l, f := asFuture(p)
	if l == nil {
		return
	}
	lock := (*l.cond.of(f)).L
	lock.Lock()
	if !*l.done.of(f) && *l.err.of(f) == nil {
		*l.err.of(f) = err
	}
	lock.Unlock()
	p.Stop(*l.pid.of(f))
}

// AfterFuture arranges for after to be called once a future has completed or timed out, and reports whether the process is a future.
// after runs under the future's lock, or at once if the future is complete, so it must neither block nor use the future.
func AfterFuture(p actor.Process, after func()) bool {
	l, f := asFuture(p)
	if l == nil {
		return false
	}
	lock := (*l.cond.of(f)).L
	lock.Lock()
	defer lock.Unlock()
	if *l.done.of(f) {
		after()
	} else {
		*l.completions.of(f) = append(*l.completions.of(f), func(any, error) { after() })
	}
	return true
}
