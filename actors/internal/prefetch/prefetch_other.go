//go:build !amd64

package prefetch

// Lines does nothing on this architecture.
func Lines([]uintptr) {}
