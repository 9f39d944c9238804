package main

import "railyard/internal/base/mem"

// faultRead reports whether the open read meets a destination that cannot be written.
func (c *carrier) faultRead() bool {
	w := c.e.w
	if c.In.Region == nil || w.opt.BadMemory == 0 || !w.chance(w.opt.BadMemory) {
		return false
	}
	w.Count.BadMemory++
	c.In.Faulted = true
	return true
}

// faultWrite sometimes reports memory of the open write as unreadable: a region that answers a get, or the source of a place.
func (c *carrier) faultWrite() {
	w, out := c.e.w, &c.Out
	n := len(out.Pins) + len(out.Places)
	if n == 0 || w.opt.BadMemory == 0 || !w.chance(w.opt.BadMemory) {
		return
	}
	w.Count.BadMemory++
	if i := w.number(0, n-1); i < len(out.Pins) {
		out.Unreadable = append(out.Unreadable, out.Pins[i].Index)
	} else {
		place := &out.Places[i-len(out.Pins)]
		place.Unreadable = true
		for _, k := range c.e.app.works {
			k.faulted = k.faulted || mem.Of(k.data).Overlaps(mem.Of(place.Source))
		}
	}
}
