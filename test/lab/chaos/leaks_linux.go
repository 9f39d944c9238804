package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"

	"railyard/test/internal/nodeproc"
)

// usageCommand calls measureUsage in a child.
const usageCommand nodeproc.Command[nodeproc.None, usage] = "usage"

// usage is what an idle process holds.
type usage struct {
	Heap        uint64 `json:"heap"`     // live bytes after a garbage collection
	Resident    uint64 `json:"resident"` // bytes
	Descriptors uint64 `json:"descriptors"`
	Goroutines  uint64 `json:"goroutines"`
}

// measureUsage returns the usage of this process.
func measureUsage() (usage, error) {
	runtime.GC()
	runtime.GC() // empties sync.Pools
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	open, errOpen := os.ReadDir("/proc/self/fd")
	resident, _, errResident := nodeproc.Resident(os.Getpid())
	return usage{memory.HeapAlloc, resident, uint64(len(open)), uint64(runtime.NumGoroutine())}, errors.Join(errOpen, errResident)
}

// least returns the minimum of each quantity, and most the maximum.
func least(points []usage) usage { return extreme(points, slices.Min) }
func most(points []usage) usage  { return extreme(points, slices.Max) }

func extreme(points []usage, pick func([]uint64) uint64) usage {
	var heap, resident, descriptors, goroutines []uint64
	for _, u := range points {
		heap = append(heap, u.Heap)
		resident = append(resident, u.Resident)
		descriptors = append(descriptors, u.Descriptors)
		goroutines = append(goroutines, u.Goroutines)
	}
	return usage{pick(heap), pick(resident), pick(descriptors), pick(goroutines)}
}

var errGrows = errors.New("its usage grows")

// The growth that is allowed for caches.
const (
	moreHeap        = 16 << 20
	moreDescriptors = 8
	moreGoroutines  = 24
	minPoints       = 6 // measurements that a trend needs
)

// checkGrowth fails if the minimum of the last third of the measurements exceeds the maximum of the first third by more than is allowed.
// It ignores the first measurement, which was taken with cold caches.
func checkGrowth(points []usage) error {
	if len(points) < minPoints {
		return nil
	}
	points = points[1:]
	third := len(points) / 3
	before, after := most(points[:third]), least(points[len(points)-third:])
	for _, q := range []struct {
		what                string
		before, after, more uint64
	}{
		{"bytes of heap", before.Heap, after.Heap, moreHeap},
		{"descriptors", before.Descriptors, after.Descriptors, moreDescriptors},
		{"goroutines", before.Goroutines, after.Goroutines, moreGoroutines},
	} {
		if q.after > q.before+q.more {
			return fmt.Errorf("%w: from at most %d %s to at least %d", errGrows, q.before, q.what, q.after)
		}
	}
	return nil
}

// warmUp fills protoactor's registry once. Each of its 32,768 maps allocates when the first name falls into it, which would
// otherwise look like a slow leak.
func (h host) warmUp() {
	registry := h.system.ProcessRegistry
	for i := range 400_000 {
		if pid, fresh := registry.Add(h.system.DeadLetter, fmt.Sprint("warm", i)); fresh {
			registry.Remove(pid)
		}
	}
}
