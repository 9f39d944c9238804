//go:build !gc || go1.28

package inlet

// reusable is false without a cheap way to see that a task has left its goroutine locked to its thread. Each task then gets a new
// goroutine, as in protoactor.
const reusable = false

func lockedToThread() bool { return true }
