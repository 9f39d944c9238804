package endpoint

import (
	"slices"
	"sync"

	"railyard/endpoint/session"
	"railyard/internal/base/mem"
	"railyard/rma"
)

const (
	// handlesEach is how many handles share one allocation. Allocating them singly took an eighth of a small put's time.
	handlesEach = 8
	// maxFreeRecords bounds the records that are kept for reuse.
	maxFreeRecords = 1024
)

// operationTable tracks operations from acceptance to completion, and recycles their memory.
//
// Owner: Endpoint.mu. Invariant: a record is in at most one of queued, open and free.
type operationTable struct {
	queued  []*session.Op // accepted, and still in the endpoint actor's mailbox
	open    openOps       // passed to the session
	free    []*session.Op
	handles []operation // the unused part of the last allocation
	waiters *sync.Pool  // of *waiter; needs no lock
}

func newOperationTable() operationTable {
	return operationTable{waiters: &sync.Pool{New: func() any { return &waiter{signal: make(chan struct{}, 1)} }}}
}

// newHandle returns a zero operation. Handles are never reused, because applications keep them.
func (t *operationTable) newHandle() *operation {
	if len(t.handles) == 0 {
		t.handles = make([]operation, handlesEach)
	}
	o := &t.handles[0]
	t.handles = t.handles[1:]
	return o
}

// newRecord returns a zero record.
func (t *operationTable) newRecord() *session.Op {
	last := len(t.free) - 1
	if last < 0 {
		return new(session.Op)
	}
	r := t.free[last]
	t.free[last] = nil // the record of a failed operation never returns, and refers to its caller's buffer
	t.free = t.free[:last]
	return r
}

func (t *operationTable) freeRecord(r *session.Op) {
	if len(t.free) < maxFreeRecords {
		*r = session.Op{}
		t.free = append(t.free, r)
	}
}

func (t *operationTable) queue(r *session.Op) { t.queued = append(t.queued, r) }

func (t *operationTable) dequeue(r *session.Op) {
	i := slices.Index(t.queued, r) // nearly always the first
	t.queued[i], t.queued[0] = t.queued[0], nil
	t.queued = t.queued[1:]
}

func (t *operationTable) noneQueued() bool { return len(t.queued) == 0 }

func (t *operationTable) opened(r *session.Op) { t.open.add(r) }
func (t *operationTable) closed(r *session.Op) { t.open.remove(r) }

// takeOpen removes and returns the operations that the session has not completed, oldest first.
func (t *operationTable) takeOpen() []*operation { return t.open.take() }

func (t *operationTable) takeWaiter() *waiter { return t.waiters.Get().(*waiter) }
func (t *operationTable) putWaiter(w *waiter) { t.waiters.Put(w) }

// openOps lists the operations that the session has not completed, oldest first, so that they can be failed if the session panics.
//
// It is a ring indexed by Op.Place, so a removal touches no other record. With many open operations, each record that a map or a linked
// list touched would be a cache miss.
//
// Owner: Endpoint.mu.
// Invariant: an open operation is in ring[Place%len(ring)], and its Place is one of the span numbers from first on. Those wrap around.
// The slots of completed operations are nil.
type openOps struct {
	ring        []*session.Op // its length is 0 or a power of two
	first, span uint32
	count       int
}

const minOpenRing = 64

func (l *openOps) at(place uint32) **session.Op { return &l.ring[place&uint32(len(l.ring)-1)] }

func (l *openOps) add(r *session.Op) {
	if int(l.span) == len(l.ring) {
		l.makeRoom()
	}
	l.put(r)
	l.count++
}

func (l *openOps) put(r *session.Op) {
	r.Place = l.first + l.span
	*l.at(r.Place) = r
	l.span++
}

// makeRoom doubles a full ring, or compacts it if at least half of its slots are nil.
func (l *openOps) makeRoom() {
	old := *l
	if l.count > len(l.ring)/2 || len(l.ring) == 0 {
		l.ring = make([]*session.Op, max(2*len(l.ring), minOpenRing))
		for i := range l.span {
			*l.at(l.first + i) = *old.at(l.first + i)
		}
		return
	}
	l.span = 0
	for i := range old.span {
		at := l.at(l.first + i)
		if r := *at; r != nil {
			*at = nil
			l.put(r)
		}
	}
}

func (l *openOps) remove(r *session.Op) {
	if l.count == 0 || *l.at(r.Place) != r {
		return
	}
	*l.at(r.Place) = nil
	l.count--
	for l.span > 0 && *l.at(l.first) == nil {
		l.first++
		l.span--
	}
	if l.count == 0 && len(l.ring) > maxFreeRecords {
		l.ring = nil
	}
}

// take empties the list, and returns its operations, oldest first.
func (l *openOps) take() (all []*operation) {
	for i := range l.span {
		if r := *l.at(l.first + i); r != nil {
			all = append(all, r.User.(*operation))
		}
	}
	*l = openOps{first: l.first}
	return all
}

// This part counts each operation as a user of the node's own memory, so that such memory is not unmapped or recycled under it.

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
