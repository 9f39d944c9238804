package actors

import (
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"railyard/internal/mem"
	"railyard/rma"
)

// Errors of Node.Free.
var (
	// ErrInUse means that a region or an open operation still uses the memory.
	ErrInUse = errors.New("actors: memory is in use (revoke its regions and wait for its operations first)")
	// ErrNotAllocated means that the slice is not one that this node's Alloc returned, or that it was freed already.
	ErrNotAllocated = errors.New("actors: not a live allocation of this node")
)

// allocation is one result of Alloc.
type allocation struct {
	pages []byte
	// local lets RDMA rails access the memory in place.
	local *rma.Region
	// pooled memory belongs to a Pool, which frees it after its last buffer, even if that is after Shutdown.
	pooled bool
}

func (a allocation) free() error {
	_ = a.local.Revoke() // a failed device keeps its own reference to the pages, so they may be unmapped regardless
	if err := unix.Munmap(a.pages); err != nil {
		return fmt.Errorf("could not unmap %d bytes: %w", len(a.pages), err)
	}
	return nil
}

// Free unmaps memory from Alloc. buf must start where the allocation starts and have its capacity. Nobody may touch it afterwards.
//
// It returns ErrInUse, and frees nothing, while any part is registered or belongs to a put or get that has not completed, even one
// that was requested by message and is still queued. Remote messages and notifications hold copies of such memory, so they do not keep
// it in use. A message to a local actor is not copied, and Free does not know of it. Other errors: ErrNotAllocated.
func (n *Node) Free(buf []byte) error {
	a, err := n.memory.take(buf[:cap(buf)], n.inUse)
	if err != nil {
		return fmt.Errorf("free %d bytes: %w", cap(buf), err)
	}
	return a.free()
}

// take removes an unused allocation from the arena.
func (a *arena) take(buf []byte, inUse func([]byte) bool) (allocation, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	i, ok := a.find(buf)
	switch {
	case !ok || a.live[i].pooled || mem.Of(buf) != mem.Of(a.live[i].local.Bytes()):
		return allocation{}, ErrNotAllocated
	case inUse(buf):
		return allocation{}, ErrInUse
	}
	found := a.live[i]
	a.live = slices.Delete(a.live, i, i+1)
	return found, nil
}

// freePool unmaps memory from allocPool.
func (a *arena) freePool(memory *rma.Region) error {
	a.mu.Lock()
	i, _ := a.find(memory.Bytes())
	found := a.live[i]
	a.live = slices.Delete(a.live, i, i+1)
	a.mu.Unlock()
	return found.free()
}
