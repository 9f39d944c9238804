// Package pool manages a node's memory outside the Go heap: the Arena that maps it, and the pools that lease buffers from it.
// Package actors documents the exported behavior.
//
// Owner: a node owns one Arena. A Pool lives until it is closed and its last buffer has ended.
package pool

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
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

// Arena is the node's memory outside the Go heap.
type Arena struct {
	mu     sync.RWMutex
	live   []allocation // by descending address, the order in which the kernel usually maps them
	closed bool
	// While kept is set, Close unmaps nothing; due records that it would have.
	kept, due bool
}

// find returns the index of the allocation in which b starts, or else the index at which that would be. Called with the lock held.
func (a *Arena) find(b []byte) (i int, found bool) {
	start := mem.Of(b).Start
	i = sort.Search(len(a.live), func(i int) bool { return mem.Of(a.live[i].pages).Start <= start })
	return i, i < len(a.live) && start < mem.Of(a.live[i].pages).End
}

// Len returns the number of mappings.
func (a *Arena) Len() int {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return len(a.live)
}

// Alloc maps size bytes of zeros.
func (a *Arena) Alloc(size int, regions *rma.Table) ([]byte, error) {
	local, err := a.mapPages(size, regions, false)
	if err != nil {
		return nil, err
	}
	return local.Bytes(), nil
}

func (a *Arena) mapPages(size int, regions *rma.Table, pooled bool) (*rma.Region, error) {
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
	local := regions.Local(pages[:size:size])
	i, _ := a.find(pages)
	a.live = slices.Insert(a.live, i, allocation{pages, local, pooled})
	return local, nil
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
	a.live = slices.DeleteFunc(a.live, func(each allocation) bool {
		if !each.pooled {
			errs = append(errs, each.free())
		}
		return !each.pooled
	})
	return errors.Join(errs...)
}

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

// Free unmaps an allocation, unless inUse reports true for it.
func (a *Arena) Free(buf []byte, inUse func([]byte) bool) error {
	a.mu.Lock()
	i, ok := a.find(buf)
	if !ok || a.live[i].pooled || mem.Of(buf) != mem.Of(a.live[i].local.Bytes()) {
		a.mu.Unlock()
		return ErrNotAllocated
	}
	if inUse(buf) {
		a.mu.Unlock()
		return ErrInUse
	}
	return a.freeAndUnlock(i)
}

func (a *Arena) freeAndUnlock(i int) error {
	found := a.live[i]
	a.live = slices.Delete(a.live, i, i+1)
	a.mu.Unlock()
	return found.free()
}

// freePool unmaps memory of a Pool.
func (a *Arena) freePool(memory *rma.Region) error {
	a.mu.Lock()
	i, _ := a.find(memory.Bytes())
	return a.freeAndUnlock(i)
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
