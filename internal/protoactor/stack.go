package protoactor

import "runtime"

// InActor reports whether this goroutine is running an actor's handler. It reads the stack, so it is only for callers that will wait.
func InActor() bool {
	var stack [256]uintptr
	frames := runtime.CallersFrames(stack[:runtime.Callers(2, stack[:])])
	for {
		frame, more := frames.Next()
		if RunsActor(frame.Function) {
			return true
		}
		if !more {
			return false
		}
	}
}
