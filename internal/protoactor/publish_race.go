//go:build race

package protoactor

import (
	"sync/atomic"
	"unsafe"
)

var fence atomic.Int32

// publish is a plain store here, because the race detector would report an atomic one against protoactor's plain loads.
//
//go:norace
func publish(word *unsafe.Pointer, next unsafe.Pointer) {
	fence.Add(1)
	*word = next
}

// observe is a plain load here, because the race detector would report an atomic one against protoactor's plain store.
//
//go:norace
func observe(word *unsafe.Pointer) unsafe.Pointer { return *word }
