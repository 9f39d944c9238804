package endpoint

import (
	"slices"
	"sync"

	"railyard/endpoint/session"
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
