package protoactor

import (
	"reflect"
	"slices"
	"sync"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// futureLayout describes the process behind protoactor's futures. The lock of cond guards the other fields.
type futureLayout struct {
	is     reflect.Type
	broken bool
	cond   field[*sync.Cond]
	pid    field[*actor.PID]
	done   field[bool]
	err    field[error]
	pipes  field[[]*actor.PID]
}

func findFuture(is reflect.Type, f *finder) futureLayout {
	l := futureLayout{is: is}
	embedded := reflect.PointerTo(is.Elem().Field(0).Type)
	l.cond.find(embedded, "cond", f)
	l.pid.find(embedded, "pid", f)
	l.done.find(embedded, "done", f)
	l.err.find(embedded, "err", f)
	l.pipes.find(embedded, "pipes", f)
	return l
}

// asFuture returns the layout and address of a future, or nil for any other process.
func asFuture(p actor.Process) (*futureLayout, unsafe.Pointer) {
	if l := &probed().future; reflect.TypeOf(p) == l.is && !l.broken {
		return l, reflect.ValueOf(p).UnsafePointer()
	}
	return nil, nil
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
	return !slices.ContainsFunc(*l.pipes.of(f), func(pipe *actor.PID) bool {
		_, ours := Bound(pipe).(Func)
		return !ours
	})
}

// PIDOf returns a PID of the local process with that id. It allocates none for a future.
func PIDOf(system *actor.ActorSystem, id string, p actor.Process) *actor.PID {
	if l, f := asFuture(p); l != nil && *l.pid.of(f) != nil {
		return *l.pid.of(f)
	}
	return system.NewLocalPID(id)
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
	// Not a goroutine that calls Wait: a future wakes only one of its waiters.
	future, ok := p.(interface{ PipeTo(...*actor.PID) })
	if ok {
		future.PipeTo(Bind(actor.NewPID(NoHost, "railyard-after"), Func(func(any) { after() })))
	}
	return ok
}
