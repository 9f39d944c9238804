package endpoint

import (
	"railyard/internal/base/mem"
	"railyard/rma"
)

// This file counts each operation as a user of the node's own memory, so that such memory is not unmapped or recycled under it.

// Memory returns the tracker in which each put and get counts as a user of its local memory, from its start to its completion.
func (m *Manager) Memory() *mem.Tracker { return &m.memory }

// useMemory counts the operation until freeMemory.
func (o *operation) useMemory(c *rma.OpConfig) {
	tracker := &o.e.m.memory
	use := tracker.Add(nil, c.Data)
	for _, p := range c.Pieces {
		use = tracker.Add(use, p.Data)
	}
	if use != nil {
		o.memory.Store(use)
	}
}

// freeMemory precedes the operation's completion, after which its caller may free the memory at once. It may be repeated.
func (o *operation) freeMemory() {
	if o.memory.Load() != nil { // much cheaper than a swap
		o.memory.Swap(nil).End()
	}
}
