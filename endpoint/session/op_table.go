package session

import (
	"cmp"
	"slices"

	"railyard/wire"
)

// opTable finds open operations by their numbers. These are given out one after the other, so that their low bits spread them
// evenly: no hashing, and no memory of its own for each.
//
// Invariant: slots has a power of two of chains, linked by Op.chained, and at least n of them; or none.
type opTable struct {
	slots []*Op
	n     int
}

// minSlots is the size of a small table, which is kept when it runs empty; a larger one is given back.
const minSlots = 1 << 10

func (t *opTable) len() int { return t.n }

func (t *opTable) slot(id wire.OpID) **Op { return &t.slots[int(id)&(len(t.slots)-1)] }

// get gives nil where there is none of that number.
func (t *opTable) get(id wire.OpID) *Op {
	if t.n == 0 {
		return nil
	}
	o := *t.slot(id)
	for o != nil && o.ID != id {
		o = o.chained
	}
	return o
}

// add takes an operation whose number is not in the table.
func (t *opTable) add(o *Op) {
	if t.n == len(t.slots) {
		t.grow()
	}
	t.n++
	t.link(o)
}

func (t *opTable) link(o *Op) {
	at := t.slot(o.ID)
	o.chained, *at = *at, o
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

// remove takes an operation out, if it is there.
func (t *opTable) remove(o *Op) {
	if t.n == 0 {
		return
	}
	at := t.slot(o.ID)
	for *at != nil && *at != o {
		at = &(*at).chained
	}
	if *at == nil {
		return
	}
	*at, o.chained = o.chained, nil
	if t.n--; t.n == 0 && len(t.slots) > minSlots {
		t.slots = nil
	}
}

// inOrder gives the open puts, gets and flushes, the oldest first.
func (t *opTable) inOrder() []*Op {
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

// Unused tells that nothing refers any more to a put that has completed, so that its record may serve another. Where a transport was
// told of it, or the peer may still speak of it, nobody can tell. Of a get, another lane may stand inside a frame for it.
func (o *Op) Unused() bool {
	return o.Kind == Put && o.done && o.err() == nil && o.Notify == nil && !o.told && !o.lingers() && !o.canceling &&
		o.pins == 0 && o.posted == 0 && o.stray == 0 && len(o.on) == 0
}
