package rma

import (
	"math/bits"
	"slices"
	"sync"

	"railyard/internal/base/mem"
)

// minIndexed is the size of the smallest region that Covering finds. Less is copied faster than it is registered.
const minIndexed = 1 << smallClass

// smallClass holds all regions below minIndexed, so that a search of a range never steps through blocks smaller than a page.
const smallClass = 12

// index finds regions by address. A region of less than 2^class bytes is filed under the block of that size in which it starts, so
// a lookup of one address reads two blocks of each class.
type index struct {
	mu      sync.RWMutex
	blocks  map[block][]*Region
	classes [bits.UintSize]int // how many regions each has
}

type block struct {
	class  int
	number uintptr
}

func blockOf(buf []byte) block {
	class := max(bits.Len(uint(len(buf))), smallClass)
	return block{class, mem.Of(buf).Start >> class}
}

func (x *index) add(r *Region) {
	b := blockOf(r.buf)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.blocks == nil {
		x.blocks = make(map[block][]*Region)
	}
	x.blocks[b] = append(x.blocks[b], r)
	x.classes[b.class]++
	r.indexed = len(x.blocks[b])
}

func (x *index) remove(r *Region) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if r.indexed == 0 {
		return
	}
	b := blockOf(r.buf)
	list := x.blocks[b]
	last := len(list) - 1
	list[r.indexed-1], list[last].indexed = list[last], r.indexed
	list[last], r.indexed = nil, 0
	x.classes[b.class]--
	if x.blocks[b] = list[:last]; last == 0 {
		delete(x.blocks, b)
	}
}

// Covering returns a live region that contains all of buf, or nil. It prefers small regions, and those that have a key. Transports use
// it to find memory that a NIC may access in place.
func (t *Table) Covering(buf []byte) (found *Region) {
	x, span := &t.index, mem.Of(buf)
	x.mu.RLock()
	defer x.mu.RUnlock()
	for class := max(blockOf(buf).class, bits.Len(minIndexed)); class < len(x.classes) && found == nil; class++ {
		if x.classes[class] == 0 {
			continue
		}
		for back := range uintptr(2) {
			for _, r := range x.blocks[block{class, span.Start>>class - back}] {
				if r.Revoked() || !mem.Of(r.buf).Contains(span) {
					continue
				}
				if found = r; r.key.rights != 0 {
					return r
				}
			}
		}
	}
	return found
}

// Local returns a region without a key: no peer can reach it, but Covering finds it until it is revoked. It does not count towards the
// table's limit, and Close leaves it alone.
func (t *Table) Local(buf []byte) *Region {
	r := &Region{buf: buf, table: t}
	r.lease.init()
	t.index.add(r)
	return r
}

// Overlaps reports whether buf shares a byte with a region from Register whose Revoke has not finished. It visits only the regions
// that start near buf.
func (t *Table) Overlaps(buf []byte) bool {
	x, span := &t.index, mem.Of(buf)
	overlaps := func(r *Region) bool { return r.key.region != 0 && mem.Of(r.buf).Overlaps(span) }
	x.mu.RLock()
	defer x.mu.RUnlock()
	for class, count := range x.classes {
		if count == 0 {
			continue
		}
		for number := max(span.Start>>class, 1) - 1; number <= span.End>>class; number++ {
			if slices.ContainsFunc(x.blocks[block{class, number}], overlaps) {
				return true
			}
		}
	}
	return false
}
