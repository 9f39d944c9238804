//go:build !linux

package pool

// inLargePages and aroundInLargePages do nothing: the system chooses by itself.
func inLargePages([]byte)       {}
func aroundInLargePages([]byte) {}
