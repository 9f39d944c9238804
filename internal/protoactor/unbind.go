package protoactor

import (
	"sync/atomic"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// Unbind clears the process that a PID has cached, so that the PID of a stopped actor does not keep that actor in memory.
func Unbind(pid *actor.PID) {
	atomic.StorePointer((*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(pid), inside.process)), nil)
}
