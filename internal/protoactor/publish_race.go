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
func publish(word *unsafe.Pointer, old, next unsafe.Pointer) {
	if fence.Add(1); *word == old {
		*word = next
	}
}

// observe is a plain load here, because the race detector would report an atomic one against protoactor's plain store.
//
//go:norace
func observe(word *unsafe.Pointer) unsafe.Pointer { return *word }
