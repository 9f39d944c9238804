package pool

import "math/bits"

// This file divides a range of pages among buffers of any size. It is pure.
//
// Free extents are listed by size class, four classes to each power of two, and merge with their free neighbors. Memory that one size has
// used is therefore available to every other.

// Extent is a run of pages.
type Extent struct{ Start, Len int }

// End returns the page after the last.
func (e Extent) End() int { return e.Start + e.Len }

// classBits is the number of bits after the leading one that select a size's class.
const classBits = 2

// classOf returns the class of a positive size. It never falls as the size grows.
func classOf(size int) int {
	shift := max(bits.Len(uint(size))-1-classBits, 0)
	return shift<<classBits + size>>shift
}

type node struct {
	Extent
	prev, next *node // within its class
}

// extentSet is the free pages. It is not safe for concurrent use.
//
// Invariant: no two free extents touch, and each is in its class's list and in both maps.
type extentSet struct {
	classes        []*node
	byStart, byEnd map[int]*node
}

// newExtentSet returns a set in which all of a positive number of pages are free.
func newExtentSet(pages int) *extentSet {
	s := &extentSet{classes: make([]*node, classOf(pages)+1), byStart: map[int]*node{}, byEnd: map[int]*node{}}
	s.add(Extent{0, pages})
	return s
}

// Take removes a positive number of consecutive pages. It reports false only if no free extent is that large.
func (s *extentSet) Take(pages int) (Extent, bool) {
	n := s.find(pages)
	if n == nil {
		return Extent{}, false
	}
	s.remove(n)
	if n.Len > pages {
		s.add(Extent{n.Start + pages, n.Len - pages})
	}
	return Extent{n.Start, pages}, true
}

// find prefers small extents, which keeps large ones whole. Only the size's own class has extents that may be too small, so it is
// searched beyond its head last.
func (s *extentSet) find(pages int) *node {
	own := classOf(pages)
	if own >= len(s.classes) {
		return nil
	}
	for _, head := range s.classes[own:] {
		if head != nil && head.Len >= pages {
			return head
		}
	}
	n := s.classes[own]
	for n != nil && n.Len < pages {
		n = n.next
	}
	return n
}

// Put frees an extent that Take has returned.
func (s *extentSet) Put(e Extent) {
	if before := s.byEnd[e.Start]; before != nil {
		s.remove(before)
		e = Extent{before.Start, before.Len + e.Len}
	}
	if after := s.byStart[e.End()]; after != nil {
		s.remove(after)
		e.Len += after.Len
	}
	s.add(e)
}

func (s *extentSet) add(e Extent) {
	head := &s.classes[classOf(e.Len)]
	n := &node{Extent: e, next: *head}
	if n.next != nil {
		n.next.prev = n
	}
	*head, s.byStart[e.Start], s.byEnd[e.End()] = n, n, n
}

func (s *extentSet) remove(n *node) {
	if n.prev != nil {
		n.prev.next = n.next
	} else {
		s.classes[classOf(n.Len)] = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	}
	delete(s.byStart, n.Start)
	delete(s.byEnd, n.End())
}
