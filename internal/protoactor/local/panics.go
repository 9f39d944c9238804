package local

import (
	"strings"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// panics keeps an actor's panic from being reported twice.
type panics struct {
	reported atomic.Bool // the latest was, and its supervisor has yet to decide
	repeated bool        // the current one comes from Turn.Repanic. Owner: the actor's goroutine.
}

func (l *Life) reportPanic(value any) {
	if !l.panics.repeated {
		Incidents.Panicked(l.System, l.Self.Id, value)
	}
	l.panics.repeated = false
	l.panics.reported.Store(true)
}

// IsChild reports whether the actor with that id may have a parent, which would supervise it in another goroutine.
func IsChild(id string) bool { return strings.Contains(id, "/") }

// TracePanics gives hooks to an actor whose panics would otherwise lose their stack.
func TracePanics(id string, process actor.Process) {
	if IsChild(id) {
		follow(process)
	}
}

// PanicReported follows a supervisor's decision, and reports whether Incidents has had the panic. It gives the actor hooks for the next
// one.
func PanicReported(process actor.Process) bool {
	l := follow(process)
	return l != nil && l.panics.reported.Swap(false)
}

// Repanic fails the running Turn with a panic that another goroutine has recovered and reported.
func (t *Turn) Repanic(value any) {
	t.to.life.panics.repeated = true
	panic(value)
}
