// Package rkeys is not for applications, and may change in any release. It models how HCA drivers recycle remote keys,
// for the simulated NICs. It is pure.
package rkeys

import "math/bits"

// Policy says which free key is handed out next.
type Policy uint8

// The policies.
const (
	// PerClassLIFO keeps one stack per size class, like Linux's mlx5 driver (push_mkey_locked and pop_mkey_locked in mr.c).
	PerClassLIFO Policy = iota
	// SingleLIFO keeps one stack for all sizes.
	SingleLIFO
	// Random picks any free key.
	Random
)

// Allocator hands out keys. It is not safe for concurrent use.
type Allocator struct {
	Policy Policy
	// Pick returns a number from 0 to n-1. Random needs it.
	Pick func(n int) int

	free [bits.UintSize][]uint32
	last uint32
}

// stack returns the free keys for a size. Its class is log2 of the page count, rounded up, and at least 2.
func (a *Allocator) stack(size int) *[]uint32 {
	const pageSize = 4 << 10
	if a.Policy != PerClassLIFO {
		return &a.free[0]
	}
	return &a.free[max(bits.Len(uint((size-1)/pageSize)), 2)]
}

// Take returns a key for a registration of size bytes.
func (a *Allocator) Take(size int) uint32 {
	stack := a.stack(size)
	free, top := *stack, len(*stack)-1
	if top < 0 {
		a.last++
		return a.last
	}
	if a.Policy == Random {
		i := a.Pick(len(free))
		free[i], free[top] = free[top], free[i]
	}
	*stack = free[:top]
	return free[top]
}

// Put recycles the key of a registration of size bytes.
func (a *Allocator) Put(key uint32, size int) {
	stack := a.stack(size)
	*stack = append(*stack, key)
}
