// Package pool manages a node's memory outside the Go heap: the Arena that maps it, and the pools that lease buffers from it.
// Package actors documents the exported behavior.
//
// Owner: a node owns one Arena. A Pool lives until it is closed and its last buffer has ended.
package pool

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// The errors of this package. Package actors documents them.
var (
	ErrAlloc        = errors.New("cannot allocate memory")
	ErrInUse        = errors.New("memory is in use (revoke its regions and wait for its operations first)")
	ErrNotAllocated = errors.New("not a live allocation of this node")
	ErrClosed       = errors.New("buffer pool is closed")
	ErrReleased     = mem.ErrReleased
)

// Users are those who may use a node's memory.
type Users struct {
	Regions    *rma.Table
	Operations *mem.Tracker
}

// use reports whether a region from Register, or an operation that has not completed, shares a byte with some tracked memory.
func (u Users) use(memory []byte, tracked *mem.Tracked) bool {
	return tracked.InUse() || u.Regions.Overlaps(memory)
}

// Arena is the node's memory outside the Go heap.
type Arena struct {
	mu     sync.RWMutex
	live   map[uintptr]allocation // by address
	closed bool
	// While kept is set, Close unmaps nothing; due records that it would have.
	kept, due bool
}

// Len returns the number of mappings.
func (a *Arena) Len() int {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return len(a.live)
}

// Alloc maps size bytes of zeros.
func (a *Arena) Alloc(size int, users Users) ([]byte, error) {
	local, err := a.mapPages(size, users, false)
	if err != nil {
		return nil, err
	}
	return local.Bytes(), nil
}

func (a *Arena) mapPages(size int, users Users, pooled bool) (*rma.Region, error) {
	page := unix.Getpagesize()
	if size <= 0 || size > math.MaxInt-page {
		return nil, fmt.Errorf("%w: size %d is not positive", ErrAlloc, size)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil, fmt.Errorf("%w: %w", ErrAlloc, rma.ErrShutdown)
	}
	pages, err := unix.Mmap(-1, 0, (size+page-1)/page*page,
		unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, fmt.Errorf("%w: mmap of %d bytes: %w",
			ErrAlloc, size, err)
	}
	inLargePages(pages)
	fresh := allocation{pages: pages, local: users.Regions.Local(pages[:size:size]), users: users}
	if !pooled {
		fresh.tracked = users.Operations.Track(pages[:size])
	}
	if a.live == nil {
		a.live = make(map[uintptr]allocation)
	}
	a.live[mem.Of(pages).Start] = fresh
	return fresh.local, nil
}

// MessageMemory returns n uninitialized bytes of the Go heap for a large message: clearing them would take half as long as receiving them.
// It asks for no huge pages: the reader would fault in each at once, which can keep requests waiting for milliseconds.
func MessageMemory(n int) []byte {
	var b strings.Builder // the only allocator in the standard library that does not clear
	b.Grow(n)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), n)
}

// Close makes later allocations fail. If free is set, it also unmaps those from Alloc, unless they are inUse.
func (a *Arena) Close(free, inUse bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	if a.due = free; !free || a.kept || inUse {
		return nil
	}
	var errs []error
	for address, each := range a.live {
		if !each.pooled() {
			errs = append(errs, each.free())
			delete(a.live, address)
		}
	}
	return errors.Join(errs...)
}

// allocation is one result of Alloc.
type allocation struct {
	pages []byte
	// local lets RDMA rails access the memory in place.
	local *rma.Region
	users Users
	// tracked is nil for the memory of a Pool, which tracks each buffer.
	tracked *mem.Tracked
}

// pooled reports whether the memory belongs to a Pool, which frees it after its last buffer, even if that is after Shutdown.
func (a allocation) pooled() bool { return a.tracked == nil }

func (a allocation) free() error {
	if !a.pooled() {
		a.users.Operations.Forget(a.tracked)
	}
	_ = a.local.Revoke() // a failed device keeps its own reference to the pages, so they may be unmapped regardless
	if err := unix.Munmap(a.pages); err != nil {
		return fmt.Errorf("could not unmap %d bytes: %w", len(a.pages), err)
	}
	return nil
}

// Free unmaps an allocation, unless it is in use.
func (a *Arena) Free(buf []byte) error {
	a.mu.Lock()
	found, ok := a.live[mem.Of(buf).Start]
	if !ok || found.pooled() || len(buf) != len(found.local.Bytes()) {
		a.mu.Unlock()
		return ErrNotAllocated
	}
	if found.users.use(buf, found.tracked) {
		a.mu.Unlock()
		return ErrInUse
	}
	return a.freeAndUnlock(found)
}

func (a *Arena) freeAndUnlock(found allocation) error {
	delete(a.live, mem.Of(found.pages).Start)
	a.mu.Unlock()
	return found.free()
}

// freePool unmaps memory of a Pool.
func (a *Arena) freePool(memory *rma.Region) error {
	a.mu.Lock()
	return a.freeAndUnlock(a.live[mem.Of(memory.Bytes()).Start])
}

// Keep defers the unmapping of Close until release is called.
func (a *Arena) Keep() (release func() error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.kept = true
	return func() error {
		a.mu.Lock()
		due := a.due
		a.kept = false
		a.mu.Unlock()
		if !due {
			return nil
		}
		return a.Close(true, false)
	}
}
