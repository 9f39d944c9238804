package actors

import (
	"runtime"
	"sync"
	"unsafe"
)

// mostReused bounds the memory of messages that comes back, in bytes: what lies here, and what is in use.
const mostReused = 32 << 20

// reuse gives memory for large messages, and keeps it for the next ones. An application may have a message for as long as it likes, and
// only the collector knows when nobody refers to it any more. Then the memory comes back here rather than to the heap, which returns much
// of what it frees to the system: to get it again costs as much as to receive a message. Where nothing large comes for a cycle of the
// collector, nothing is kept.
//
// Invariant: kept is the sum of the lengths in free; kept and lent together are at most mostReused.
type reuse struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	free       [][]byte
	kept, lent int
	used       bool // since the collector's last cycle
	watched    bool // the next cycle will be told of
}

// take gives n bytes, which hold anything.
func (r *reuse) take(n int) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.used = true
	mem := r.find(n)
	if mem == nil {
		mem = messageMemory(n)
		for len(r.free) > 0 && r.kept+r.lent+n > mostReused { // of another size
			r.kept -= len(r.free[0])
			r.free = r.free[1:]
		}
		if r.kept+r.lent+n > mostReused {
			return mem
		}
	}
	r.lent += len(mem)
	size := len(mem)
	runtime.SetFinalizer(unsafe.SliceData(mem), func(first *byte) { r.back(unsafe.Slice(first, size)) })
	return mem[:n:n]
}

// find takes out what fits and is not much too large; nil: there is none. Called with the lock held.
func (r *reuse) find(n int) []byte {
	for i := len(r.free) - 1; i >= 0; i-- { // the warmest first
		if mem := r.free[i]; len(mem) >= n && len(mem)/2 <= n {
			r.free = append(r.free[:i], r.free[i+1:]...)
			r.kept -= len(mem)
			return mem
		}
	}
	return nil
}

// back is told by the collector that nobody refers to mem.
func (r *reuse) back(mem []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lent -= len(mem)
	r.kept += len(mem)
	r.free = append(r.free, mem)
	r.watch()
}

// watch has the collector's next cycle tell. Called with the lock held.
func (r *reuse) watch() {
	if !r.watched {
		r.watched = true
		runtime.SetFinalizer(new([16]byte), func(*[16]byte) { r.cycle() })
	}
}

// cycle: the collector has been round.
func (r *reuse) cycle() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watched = false
	if r.used {
		r.used = false
		r.watch()
		return
	}
	r.free, r.kept = nil, 0
}
