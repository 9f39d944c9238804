package actors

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

	"railyard/internal/mem"
	"railyard/rma"
)

// ErrAlloc is wrapped by the errors of Node.Alloc.
var ErrAlloc = errors.New("actors: cannot allocate memory")

// arena is the node's memory outside the Go heap.
type arena struct {
	mu     sync.RWMutex
	live   []allocation // by descending address, the order in which the kernel usually maps them
	closed bool
	// While kept is set, close unmaps nothing; due records that it would have.
	kept, due bool
}

// find returns the index of the allocation in which b starts, or else the index at which that would be. Called with the lock held.
func (a *arena) find(b []byte) (i int, found bool) {
	start := mem.Of(b).Start
	i = sort.Search(len(a.live), func(i int) bool { return mem.Of(a.live[i].pages).Start <= start })
	return i, i < len(a.live) && start < mem.Of(a.live[i].pages).End
}

// contains reports whether b is memory from Alloc or a Pool.
func (a *arena) contains(b []byte) bool {
	a.mu.RLock()
	defer a.mu.RUnlock()
	_, found := a.find(b)
	return found
}

// alloc maps size bytes of zeros.
func (a *arena) alloc(size int, regions *rma.Table) ([]byte, error) {
	local, err := a.mapPages(size, regions, false)
	if err != nil {
		return nil, err
	}
	return local.Bytes(), nil
}

// allocPool maps the memory of a Pool.
func (a *arena) allocPool(size int, regions *rma.Table) (*rma.Region, error) {
	return a.mapPages(size, regions, true)
}

func (a *arena) mapPages(size int, regions *rma.Table, pooled bool) (*rma.Region, error) {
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

// messageMemory gives n bytes of the Go heap for a large message, which hold anything: to clear them takes half as long as to receive them.
// They are in large pages where the system has some: such memory comes and goes at the speed of the messages, the heap returns much of
// it to the system in between, and to get it back page by page may take longer than anything else that happens to a message.
func messageMemory(n int) []byte {
	var b strings.Builder // the one in the library that does not clear
	b.Grow(n)
	b.WriteByte(0)
	mem := unsafe.Slice(unsafe.StringData(b.String()), n)
	aroundInLargePages(mem)
	return mem
}

// close ends it: nothing is handed out any more. free: what was handed out is unmapped as well.
func (a *arena) close(free bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	if a.due = free; !free || a.kept {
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
