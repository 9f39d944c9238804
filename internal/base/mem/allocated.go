package mem

import (
	"math"
	"runtime/metrics"
	"slices"
)

// Go's allocator rounds a small object up to its size class, and a larger one to whole pages.
const (
	maxSmall  = 32 << 10
	classStep = 8
	heapPage  = 8 << 10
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

// Allocated returns what the allocator takes for n bytes.
func Allocated(n int) uint64 {
	if n > maxSmall {
		return uint64(n+heapPage-1) / heapPage * heapPage
	}
	if n == 0 {
		return 0
	}
	return uint64(classSizes[(n+classStep-1)/classStep])
}
