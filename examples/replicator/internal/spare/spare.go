// Package spare keeps buffers for those that need one next: memory that was used a moment ago is written much faster than new memory, and
// leaves the garbage collector nothing to do.
//
// Owner: whoever has taken a buffer, until it is given back. What is in one is not cleared.
package spare

import (
	"math/bits"
	"sync"
)

// Buffers come in eight sizes for each power of two, so that little of one is unused.
const steps = 3

var pools [64 << steps]sync.Pool

// class gives the pool of the buffers that hold n bytes, and how long they are.
func class(n int) (pool, size int) {
	shift := max(0, bits.Len(uint(max(n, 1)-1))-steps-1)
	parts := (n + 1<<shift - 1) >> shift
	return shift<<steps + parts, parts << shift
}

// Take gives a buffer of n bytes.
func Take(n int) *[]byte {
	pool, size := class(n)
	if b, ok := pools[pool].Get().(*[]byte); ok {
		*b = (*b)[:n]
		return b
	}
	b := make([]byte, n, size)
	return &b
}

// Give gives one back that Take gave, or a part of one. Nobody may use it any more.
func Give(b *[]byte) {
	if pool, size := class(cap(*b)); size == cap(*b) { // other parts are no use to anybody
		pools[pool].Put(b)
	}
}
