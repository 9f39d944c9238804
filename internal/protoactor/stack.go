package protoactor

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
)

// InActor reports whether this goroutine is running an actor's handler. It reads the stack, so it is only for callers that will wait.
func InActor() bool {
	var stack [256]uintptr
	return slices.ContainsFunc(stack[:runtime.Callers(2, stack[:])], func(pc uintptr) bool { return originOf(pc) == inActor })
}

// origin is what one frame of the stack says about the request that is being sent.
type origin uint8

const (
	undecided origin = iota
	requested        // the frame has created the future
	inActor          // the frame is an actor's
	broadcast        // the frame sends the request to several actors
)

// origins has the frames that have been examined, by program counter. It is replaced, and never changed.
var origins atomic.Pointer[map[uintptr]origin]

// InRequestFuture reports whether this goroutine is sending a future's request to its first and only actor. Nothing but the stack tells
// that from a Forward, because a local actor gets a future's request without the node's knowledge.
func InRequestFuture() bool {
	var stack [64]uintptr
	for _, depth := range [...]int{6, len(stack)} { // each frame takes time, and the first few suffice without middleware
		for _, pc := range stack[:runtime.Callers(3, stack[:depth])] {
			if o := originOf(pc); o != undecided {
				return o == requested
			}
		}
	}
	return false
}

func originOf(pc uintptr) origin {
	var known map[uintptr]origin
	if last := origins.Load(); last != nil {
		known = *last
	}
	o, found := known[pc]
	if found {
		return o
	}
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	switch name := frame.Function; {
	case RunsActor(name):
		o = inActor
	case strings.Contains(name, "/router.(*broadcastRouterState)."):
		o = broadcast
	case strings.HasSuffix(name, ".RequestFuture"): // of protoactor's contexts, or of the one in package grain
		o = requested
	}
	next := map[uintptr]origin{pc: o}
	maps.Copy(next, known)
	origins.Store(&next)
	return o
}

// RunsGrain reports whether a function on the stack is the middleware that the cluster puts before each grain's Receive.
func RunsGrain(function string) bool {
	return strings.Contains(function, ".withClusterReceiveMiddleware.") // inlining can give it the prefix of any caller
}
