// Package callback is the guard around calls into the application, whose bugs must harm only their own work.
// docs/reference/callbacks.md says what a panic costs in each place.
package callback

import (
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/loglimit"
	"railyard/internal/protoactor"
)

// Log logs a panic that is being recovered, and reports whether the system has a node to do so. Package actors sets it when it is
// initialized. internal means that the function that has panicked is Railyard's.
var Log = func(_ *actor.ActorSystem, name string, internal bool, value any) bool { return false }

// withoutNode limits the log of the systems that have no node.
var withoutNode loglimit.Once

// System is the actor system whose node logs a panic.
type System = actor.ActorSystem

// Panic is the error of a callback that has panicked.
type Panic struct {
	Callback string
	Value    any
}

func (p *Panic) Error() string { return fmt.Sprintf("panic in %s: %v", p.Callback, p.Value) }

// Run calls f, which runs the callback of that name. If f panics, Run logs that and returns a *Panic. Otherwise it allocates nothing.
func Run(system *actor.ActorSystem, name string, f func()) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = Report(system, name, value)
		}
	}()
	f()
	return nil
}

// Report is what Run does with a panic. It is for code that is already recovering one.
func Report(system *actor.ActorSystem, name string, value any) error {
	err := &Panic{name, value}
	if !Log(system, name, raisedByLibrary(), value) && withoutNode.First(system.ID, err) {
		system.Logger().Error("railyard: callback panicked", "callback", name, "panic", value, "stack", string(debug.Stack()))
	}
	return err
}

var module = strings.TrimSuffix(reflect.TypeFor[protoactor.Tap]().PkgPath(), "internal/protoactor")

// programs are the parts of the module that use the library as an application does.
var programs = []string{"bench", "cmd", "examples", "test"}

// InLibrary reports whether a function is Railyard's.
func InLibrary(frame runtime.Frame) bool {
	path, own := strings.CutPrefix(frame.Function, module)
	top, _, _ := strings.Cut(path, "/")
	return own && !slices.Contains(programs, top) && !strings.HasSuffix(frame.File, "_test.go")
}

// raisedByLibrary reports whether the function that has panicked is Railyard's.
func raisedByLibrary() bool {
	var stack [64]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for below, more := false, true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if below && !strings.HasPrefix(frame.Function, "runtime.") {
			return InLibrary(frame)
		}
		below = below || frame.Function == "runtime.gopanic"
	}
	return false
}

// GuardSubscribers guards each present and future subscriber of the system's EventStream, whoever publishes. One that panics then fails no
// supervisor or sender, and keeps the event from no other. The application's own events stay between its publishers and subscribers.
func GuardSubscribers(system *actor.ActorSystem) {
	protoactor.WrapSubscribers(system, protoactor.Wrapper{
		Covers: func(event any) bool {
			t := reflect.TypeOf(event)
			return t != nil && (protoactor.IsOwnType(t) || t.String() == "*actors.MessageUndelivered")
		},
		Report: func(value any) {
			if value != nil {
				_ = Report(system, "EventStream subscriber", value)
			}
		},
	})
}
