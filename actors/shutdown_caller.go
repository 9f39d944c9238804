package actors

import (
	"reflect"
	"runtime"
	"strings"

	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rail"
)

// This file finds out from its stack what the caller of Shutdown is in the middle of, since Shutdown cannot wait for that.

var (
	endpointPackage = reflect.TypeFor[endpoint.Manager]().PkgPath()
	railPackage     = reflect.TypeFor[rail.Event]().PkgPath() + "."
)

// callSite is what a goroutine that calls Shutdown is in the middle of.
type callSite struct {
	actor      bool // a handler or an Await
	grain      bool // a grain's handler or continuation
	await      bool // the work of an Await
	node       bool // a callback from the network side or the activator
	delivering bool // a peer's message
	activator  bool // a spawn, or its supervision
}

func caller() (from callSite) {
	stack := make([]uintptr, 1024)
	frames := runtime.CallersFrames(stack[:runtime.Callers(1, stack)])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		in := func(prefix string) bool { return strings.HasPrefix(frame.Function, prefix) }
		activator := in(ownPackage + "/internal/spawn.(*activator)")
		from.actor = from.actor || protoactor.RunsActor(frame.Function) || frame.Function == taskWork
		from.grain = from.grain || protoactor.RunsGrain(frame.Function) || local.ContinuesGrain(frame.Function)
		from.await = from.await || frame.Function == taskWork
		from.node = from.node || in(endpointPackage+".") || in(endpointPackage+"/internal/") || in(railPackage) || activator
		from.delivering = from.delivering || in(ownPackage+".(*posting).") || in(ownPackage+".host.Decode")
		from.activator = from.activator || activator || protoactor.RunsPool(frame.Function) // a spawn waits for its pool's routees
	}
	return from
}
