//go:build !gc || go1.27

package workers

// lockedToThread reports whether the goroutine is locked to its thread.
func lockedToThread() bool { return traceShowsLock() }
