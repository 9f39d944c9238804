package splice

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"railyard/internal/base/mem"
)

const (
	pageSize = 2 << 20
	// maxPages holds the default windows of all streams of a node that have a ring.
	maxPages = 32
)

var (
	errDisabled   = errors.New("GODEBUG has disablethp=1")
	errSmallPages = errors.New("the kernel provides no transparent huge page of 2 MiB")
	errNoPage     = fmt.Errorf("all %d MiB of huge pages for streams are in use", maxPages*pageSize>>20)
)

// arena is a range of addresses that is reserved on first use and never freed, so that an address identifies a buffer. Only its mapped
// pages take memory.
type arena struct {
	start atomic.Uintptr
	pages [maxPages]atomic.Pointer[page] // nil: not mapped
	pipes pipeSet

	mu sync.Mutex
	// Owner: mu.
	vacant [][]byte
}

var process arena

func address(b []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(b))) }

func (a *arena) index(b []byte) uintptr { return (address(b) - a.start.Load()) / pageSize }

// find returns the mapped page in which b starts, or nil.
func (a *arena) find(b []byte) *page {
	if a.start.Load() == 0 || a.index(b) >= maxPages {
		return nil
	}
	return a.pages[a.index(b)].Load()
}

// mapPage returns a fresh huge page. Small pages would not do: passing them costs the kernel as much as copying them.
func (a *arena) mapPage(usage *Usage, underFilter bool) (*page, error) {
	if !mem.HugePagesAllowed() {
		return nil, errDisabled
	}
	if err := a.pipes.refusal(); err != nil {
		return nil, err
	}
	if !underFilter {
		if err := checkUnfiltered(); err != nil {
			return nil, err
		}
	}
	memory, err := a.takeVacant()
	if err != nil {
		return nil, err
	}
	if err := faultIn(memory); err != nil {
		if remap(memory) == nil {
			a.vacate(memory)
		}
		return nil, err
	}
	pg := &page{memory: memory, usage: usage}
	a.pages[a.index(memory)].Store(pg)
	a.pipes.retain()
	usage.Mapped.Add(pageSize)
	return pg, nil
}

func (a *arena) unmapPage(pg *page) {
	a.pages[a.index(pg.memory)].Store(nil)
	a.pipes.release()
	if a.vacate(pg.memory) {
		pg.usage.Mapped.Add(-pageSize)
	}
}

func (a *arena) takeVacant() ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.start.Load() == 0 {
		memory, err := reserve(maxPages * pageSize)
		if err != nil {
			return nil, fmt.Errorf("reserving huge pages: %w", err)
		}
		a.vacant = slices.Collect(slices.Chunk(memory, pageSize))
		a.start.Store(address(memory))
	}
	last := len(a.vacant) - 1
	if last < 0 {
		return nil, errNoPage
	}
	memory := a.vacant[last]
	a.vacant = a.vacant[:last]
	return memory, nil
}

// vacate detaches memory from its contents, which stay intact for whoever still refers to them. If that fails, as it does after mlockall,
// it returns false and the addresses are never used again.
func (a *arena) vacate(memory []byte) bool {
	if unix.Madvise(memory, unix.MADV_DONTNEED) != nil {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.vacant = append(a.vacant, memory)
	return true
}

// remap replaces the mapping of memory that has had small pages. After MADV_DONTNEED alone, a kernel without CONFIG_PT_RECLAIM keeps their
// page table, and no fault there gets a huge page again. After an error, the addresses must not be used.
func remap(memory []byte) error {
	const flags = unix.MAP_PRIVATE | unix.MAP_ANON | unix.MAP_FIXED
	if _, err := unix.MmapPtr(-1, 0, unsafe.Pointer(&memory[0]), pageSize, unix.PROT_NONE, flags); err != nil {
		return os.NewSyscallError("mmap", err)
	}
	return prepare(memory)
}

// reserve returns untouched memory that is aligned for huge pages. It is inaccessible at first, or mlockall would populate it.
func reserve(size int) ([]byte, error) {
	all, err := unix.Mmap(-1, 0, size+pageSize, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	memory := all[-address(all)%pageSize:][:size]
	if err := prepare(memory); err != nil {
		return nil, errors.Join(err, unix.Munmap(all))
	}
	return memory, nil
}

func prepare(memory []byte) error {
	if err := unix.Madvise(memory, unix.MADV_HUGEPAGE); err != nil {
		return fmt.Errorf("%w: %w", errSmallPages, err)
	}
	if err := unix.Madvise(memory, unix.MADV_DONTNEED); err != nil {
		return fmt.Errorf("locked memory cannot be given back: %w", err)
	}
	return os.NewSyscallError("mprotect", unix.Mprotect(memory, unix.PROT_READ|unix.PROT_WRITE))
}

// faultIn writes to several places in a vacant page, and fails if they need page faults of their own. Unlike the kernel's settings,
// that also reveals memory that is too fragmented.
func faultIn(memory []byte) error {
	const probes = 16 // enough that a stray fault of the thread does not matter
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	memory[0] = 0
	before := threadFaults()
	for i := 1; i <= probes; i++ {
		memory[i*pageSize/probes-1] = 0
	}
	if threadFaults()-before >= probes/2 {
		return errSmallPages
	}
	return nil
}

func threadFaults() int {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_THREAD, &usage) // after a failure small pages pass for huge ones, which only costs speed
	return int(usage.Minflt)
}
