package replica

import "slices"

// maxListed is the most extents in one message, so that a list of any length fits the transport's limit.
const maxListed = 1 << 18

// The sides of a worklist.
const (
	theirs = iota
	ours
)

// worklist is the extents that a resync has to copy, or a verification has to compare: the union of the lists of both members.
type worklist struct {
	sides   [2][]uint64
	awaited [2]bool
	extents []uint64 // what is left, in order
}

func (w *worklist) pending() bool { return w.awaited[theirs] || w.awaited[ours] }

func (w *worklist) left() int { return len(w.extents) }

func (w *worklist) first() uint64 { return w.extents[0] }

func (w *worklist) pop() {
	if len(w.extents) > 1 {
		w.extents = w.extents[1:]
	} else {
		w.extents = nil // frees the array
	}
}

// merge forms the union of both sides below limit. It runs in the member's turn, so it takes linear time on the sorted lists of a store.
func (w *worklist) merge(limit uint64) {
	a, b := w.sides[ours], w.sides[theirs]
	slices.Sort(a)
	slices.Sort(b)
	union := make([]uint64, 0, max(len(a), len(b)))
	for len(a)+len(b) > 0 {
		if len(a) == 0 || len(b) > 0 && b[0] < a[0] {
			a, b = b, a
		}
		if e := a[0]; e < limit && (len(union) == 0 || union[len(union)-1] != e) {
			union = append(union, e)
		}
		a = a[1:]
	}
	w.sides, w.extents = [2][]uint64{}, union
}

// listed takes one side of the worklist, or with more set, a part of it.
func (x *peer) listed(side int, extents []uint64, more bool) {
	m, w := x.p.m, &x.work
	if !w.awaited[side] {
		return
	}
	w.sides[side], w.awaited[side] = append(w.sides[side], extents...), more
	if w.pending() {
		return
	}
	w.merge(m.set.Size / m.set.Extent)
	x.total, x.moved = w.left(), m.now
	x.pump()
}

// dirtied passes the store's list to the stream that asked for it.
func (m *Member) dirtied(d Dirtied) {
	switch s := d.Stream; {
	case m.out != nil:
		m.out.step(d)
	case m.in != nil && m.in.id == s:
		for ; len(d.Extents) > maxListed; d.Extents = d.Extents[maxListed:] {
			m.send(s.Peer, DirtPart{s.Epoch, s.Number, d.Extents[:maxListed]})
		}
		m.send(s.Peer, Dirt{s.Epoch, s.Number, d.Extents})
	}
}
