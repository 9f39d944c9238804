package session

import (
	"cmp"
	"slices"

	"railyard/wire"
)

// opTable is a hash table of open operations by ID. IDs are consecutive, so their low bits serve as the hash, and neighbors share a cache
// line. A Go map scatters them, which is much slower once the table exceeds the CPU cache.
//
// Invariant: slots is empty, or its length is a power of two and at least n. Each slot is a list linked by Op.chained.
type opTable struct {
	slots []*Op
	n     int
}

// minSlots is the initial size of a table. A larger table is freed when it becomes empty.
const minSlots = 1 << 10

func (t *opTable) len() int { return t.n }

func (t *opTable) index(id wire.OpID) int { return int(id) & (len(t.slots) - 1) }

// get returns the operation with that ID, or nil.
func (t *opTable) get(id wire.OpID) *Op {
	if t.n == 0 {
		return nil
	}
	o := t.slots[t.index(id)]
	for o != nil && o.ID != id {
		o = o.chained
	}
	return o
}

// add inserts an operation whose ID is not in the table.
func (t *opTable) add(o *Op) {
	if t.n == len(t.slots) {
		t.grow()
	}
	t.n++
	t.link(o)
}

func (t *opTable) link(o *Op) {
	i := t.index(o.ID)
	o.chained, t.slots[i] = t.slots[i], o
}

func (t *opTable) grow() {
	old := t.slots
	t.slots = make([]*Op, max(minSlots, 2*len(old)))
	for _, o := range old {
		for o != nil {
			next := o.chained
			t.link(o)
			o = next
		}
	}
}

// remove deletes an operation, if it is in the table.
func (t *opTable) remove(o *Op) {
	if t.n == 0 {
		return
	}
	at := &t.slots[t.index(o.ID)]
	for *at != nil && *at != o {
		at = &(*at).chained
	}
	if *at == nil {
		return
	}
	*at, o.chained = o.chained, nil
	t.n--
	if t.n == 0 && len(t.slots) > minSlots {
		t.slots = nil
	}
}

// sorted returns the open puts, gets and flushes, oldest first. It leaves out large messages.
func (t *opTable) sorted() []*Op {
	all := make([]*Op, 0, t.n)
	for _, o := range t.slots {
		for ; o != nil; o = o.chained {
			if o.Kind != LargeMessage {
				all = append(all, o)
			}
		}
	}
	slices.SortFunc(all, func(a, b *Op) int { return cmp.Compare(a.ID, b.ID) })
	return all
}
