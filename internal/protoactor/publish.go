//go:build !race

package protoactor

import (
	"sync/atomic"
	"unsafe"
)

// publish replaces a word that protoactor reads without a lock. A reader of the new pointer also sees what it points to, on any processor.
func publish(word *unsafe.Pointer, next unsafe.Pointer) { atomic.StorePointer(word, next) }

// observe reads a word that protoactor writes without a lock.
func observe(word *unsafe.Pointer) unsafe.Pointer { return atomic.LoadPointer(word) }
