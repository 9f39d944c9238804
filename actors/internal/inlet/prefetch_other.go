//go:build !amd64

package inlet

// prefetchLines does nothing on this architecture.
func prefetchLines([]uintptr) {}
