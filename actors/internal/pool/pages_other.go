//go:build !linux

package pool

// inLargePages does nothing: the system chooses by itself.
func inLargePages([]byte) {}
