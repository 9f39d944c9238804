package mem

import (
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
)

// Tracker counts the operations that use each piece of memory which a node may later unmap or recycle. An operation finds its memory
// without a lock, in a time that does not depend on the number of pieces or operations. The zero value is ready.
//
// A piece of less than 2^class bytes is filed under the one or two blocks of that size which it touches. Pieces do not overlap, so a
// block has few.
type Tracker struct {
	// low and high enclose all pieces so far. They spare operations on the Go heap the lookup.
	low, high atomic.Uintptr
	classes   atomic.Uint64 // bit c is set while class c has a piece
	blocks    sync.Map      // from a blockKey to a []*Tracked, which is never modified

	mu     sync.Mutex // orders changes
	counts [bits.UintSize]int
}

// Tracked is one piece of memory.
type Tracked struct {
	span Span
	uses atomic.Int64
	self Use // the Use of this piece alone
}

// InUse reports whether an operation uses the memory.
func (p *Tracked) InUse() bool { return p.uses.Load() > 0 }

// minClass holds all small pieces. Each begins a page, so a block has at most two.
const minClass = 13

func classOf(s Span) int { return max(bits.Len(uint(s.End-s.Start)), minClass) }

// blockKey identifies the block of a class that contains an address.
func blockKey(class int, address uintptr) uintptr { return address>>class<<class | uintptr(class) }

// Track begins to count the uses of b, which must not be empty, or overlap another piece.
func (t *Tracker) Track(b []byte) *Tracked {
	p := &Tracked{span: Of(b)}
	p.self.first = p
	t.mu.Lock()
	defer t.mu.Unlock()
	if low := t.low.Load(); low == 0 || p.span.Start < low {
		t.low.Store(p.span.Start)
	}
	if p.span.End > t.high.Load() {
		t.high.Store(p.span.End)
	}
	t.refile(p, 1, func(list []*Tracked) []*Tracked { return append(slices.Clip(list), p) })
	return p
}

// Forget undoes Track.
func (t *Tracker) Forget(p *Tracked) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refile(p, -1, func(list []*Tracked) []*Tracked {
		i := slices.Index(list, p)
		return slices.Concat(list[:i], list[i+1:])
	})
}

// refile changes the lists of the blocks that a piece touches, and adds n to the count of its class. Called with the lock held.
func (t *Tracker) refile(p *Tracked, n int, change func([]*Tracked) []*Tracked) {
	class := classOf(p.span)
	for _, key := range slices.Compact([]uintptr{blockKey(class, p.span.Start), blockKey(class, p.span.End-1)}) {
		if list := change(t.block(key)); len(list) > 0 {
			t.blocks.Store(key, list)
		} else {
			t.blocks.Delete(key)
		}
	}
	if t.counts[class] += n; t.counts[class] > 0 {
		t.classes.Or(1 << class)
	} else {
		t.classes.And(^(1 << class))
	}
}

func (t *Tracker) block(key uintptr) []*Tracked {
	if list, ok := t.blocks.Load(key); ok {
		return list.([]*Tracked)
	}
	return nil
}

// Find returns the piece in which b begins. It returns nil if there is none, or b is empty.
func (t *Tracker) Find(b []byte) *Tracked {
	at := Of(b).Start
	if at < t.low.Load() || at >= t.high.Load() || len(b) == 0 {
		return nil
	}
	for classes := t.classes.Load(); classes != 0; classes &= classes - 1 {
		for _, p := range t.block(blockKey(bits.TrailingZeros64(classes), at)) {
			if p.span.Start <= at && at < p.span.End {
				return p
			}
		}
	}
	return nil
}

// Use is the tracked memory of one operation. nil is that of an operation which has none.
type Use struct {
	first *Tracked
	rest  []*Tracked
}

// Add returns u with the piece in which b begins, and counts that as used until End.
func (t *Tracker) Add(u *Use, b []byte) *Use {
	if u != nil && u.last().span.Contains(Of(b)) { // as for most pieces of a vector
		return u
	}
	p := t.Find(b)
	if p == nil {
		return u
	}
	p.uses.Add(1)
	switch {
	case u == nil:
		return &p.self
	case u.rest == nil: // other operations share it
		return &Use{u.first, []*Tracked{p}}
	}
	u.rest = append(u.rest, p)
	return u
}

func (u *Use) last() *Tracked {
	if n := len(u.rest); n > 0 {
		return u.rest[n-1]
	}
	return u.first
}

// End must be called once for the last result of Add.
func (u *Use) End() {
	if u == nil {
		return
	}
	u.first.uses.Add(-1)
	for _, p := range u.rest {
		p.uses.Add(-1)
	}
}
