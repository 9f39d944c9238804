// Package raced says whether the race detector is in this build, and what that does to memory.
//
// Owner: tests, and programs that run in them. Start reading at Memory.
package raced

// shadow is how many bytes a process may take with the detector for one without: the detector keeps notes on each byte that was ever
// touched, https://go.dev/doc/articles/race_detector tells of five to ten times as many. They stay when the heap moves on.
const shadow = 5

// Memory is what a limit of so many bytes in residence comes to in this build.
func Memory(limit uint64) uint64 {
	if On {
		return shadow * limit
	}
	return limit
}
