// Package iova allocates the addresses under which memory is registered with an HCA. It is pure.
//
// Drivers recycle remote keys: mlx5 hands out the key that was deregistered last, unchanged. A key therefore does not identify a
// registration, but an address range that is never reused does. A late request fails the HCA's bounds check whoever has its key now.
package iova

import (
	"errors"
	"math/bits"
	"sync/atomic"
)

const (
	// first is above user space, so a driver that ignored the address would refuse requests instead of misplacing them.
	first = 1 << 48
	limit = 1 << 63

	// minAlign is the largest base page size, which arm64 hosts often use.
	minAlign = 64 << 10
	maxAlign = 1 << 30
)

// ErrExhausted is returned after about 2^63 bytes have been registered in total.
var ErrExhausted = errors.New("iova: no unused address range is left")

// Space hands out address ranges, each once. The zero value is ready, and safe for concurrent use.
type Space struct{ used atomic.Uint64 }

// Take returns the start of a fresh range for size bytes at a virtual address. It keeps the address's low bits: the kernel requires
// the same page offset, and uses huge pages only if the offset within them matches too.
func (s *Space) Take(virtual, size uint64) (uint64, error) {
	align := max(uint64(1)<<bits.Len64(min(size, maxAlign-1)), minAlign)
	for {
		used := s.used.Load()
		start := first + used + (virtual-used)&(align-1)
		if start >= limit || size > limit-start {
			return 0, ErrExhausted
		}
		if s.used.CompareAndSwap(used, start+size-first) {
			return start, nil
		}
	}
}
