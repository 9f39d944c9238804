package store

import (
	"iter"
	"sync/atomic"
)

const (
	pageExtents = 32
	groupPages  = 4096
	groupSpan   = pageExtents * groupPages // extents
)

type (
	page  [pageExtents]extent
	group [groupPages]atomic.Pointer[page]
)

// table is the index in memory. It is a radix tree whose pages are allocated at the first write, so its size follows the data and not
// the volume. Pages are never freed. Each entry is guarded by stripe.mu.
type table [maxSize / Extent / groupSpan]atomic.Pointer[group]

// lookup returns the entry of an extent, or nil if it is blank and has no page.
func (t *table) lookup(e int64) *extent {
	g := t[e/groupSpan].Load()
	if g == nil {
		return nil
	}
	p := g[e%groupSpan/pageExtents].Load()
	if p == nil {
		return nil
	}
	return &p[e%pageExtents]
}

// get returns a copy of an extent's entry.
func (t *table) get(e int64) extent {
	if x := t.lookup(e); x != nil {
		return *x
	}
	return blank
}

// unwritten reports whether nothing was ever stored in an extent.
func (t *table) unwritten(e int64) bool {
	x := t.lookup(e)
	return x == nil || x.dirt == 0 && x.zero == allBlocks
}

// edit returns the entry of an extent for changing it. Extents of other stripes share its page, so they may race to allocate it.
func (t *table) edit(e int64) *extent {
	if x := t.lookup(e); x != nil {
		return x
	}
	slot := &t[e/groupSpan]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, new(group))
	}
	p := new(page)
	for i := range p {
		p[i] = blank
	}
	slot.Load()[e%groupSpan/pageExtents].CompareAndSwap(nil, p)
	return t.lookup(e)
}

// paged yields the extents that have a page, in order. All others are blank.
func (t *table) paged() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for i := range t {
			g := t[i].Load()
			for j := 0; g != nil && j < groupPages; j++ {
				if g[j].Load() == nil {
					continue
				}
				for k := range pageExtents {
					if !yield(int64(i)*groupSpan + int64(j*pageExtents+k)) {
						return
					}
				}
			}
		}
	}
}
