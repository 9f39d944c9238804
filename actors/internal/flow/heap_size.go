package flow

import (
	"math"
	"runtime/metrics"
	"slices"

	"railyard/endpoint/session"
	"railyard/wire"
)

// messageMemory approximates what a queued message takes of the heap beyond its cost in the window: envelope, sender and mailbox slot.
const messageMemory = 192

// Go's allocator rounds a small object up to its size class, and a larger one to whole pages.
const (
	maxSmall  = 32 << 10
	classStep = 32
	pageSize  = 8 << 10
)

// classSizes holds what the allocator takes for an object of classStep times the index.
var classSizes = func() (sizes [maxSmall/classStep + 1]uint16) {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs-by-size:bytes"}}
	metrics.Read(sample)
	starts := sample[0].Value.Float64Histogram().Buckets // each is one more than a size class, and the last is infinite
	for i := range sizes {
		class, _ := slices.BinarySearch(starts, float64(i*classStep+1))
		sizes[i] = uint16(math.Min(starts[class]-1, maxSmall))
	}
	return sizes
}()

// allocated returns what the allocator takes for n bytes.
func allocated(n int) uint64 {
	if n > maxSmall {
		return uint64(n+pageSize-1) / pageSize * pageSize
	}
	return uint64(classSizes[(n+classStep-1)/classStep])
}

// heapSize estimates the memory of a delivered message. A large one may keep its whole buffer, which can be a reused one of twice the size.
func heapSize(d *session.Delivery) uint64 {
	payload := len(d.Payload)
	if payload > wire.MaxInline && !d.Spent {
		payload = cap(d.Payload)
	}
	return allocated(payload) + uint64(len(d.Headers)) + session.MessageOverhead + messageMemory
}
