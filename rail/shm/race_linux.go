//go:build race

package shm

import (
	"runtime"
	"unsafe"
)

// ringSync orders what precedes a write to a ring before what follows its read, as package syscall does for sockets. The race detector
// does not see that order, because each end has its own mapping of the counters.
var ringSync int64

func raceRelease() { runtime.RaceReleaseMerge(unsafe.Pointer(&ringSync)) }

func raceAcquire() { runtime.RaceAcquire(unsafe.Pointer(&ringSync)) }
