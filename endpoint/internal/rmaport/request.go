package rmaport

import (
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// key is how an rma.Cancel names a request.
type key struct {
	sender name
	port   *Port
	id     uint64
}

// request is one operation that has not completed. It is an orphan once the incarnation that made it has stopped or failed.
type request struct {
	key
	from requester
	dst  []*mem.Tracked // of a get

	// Owner of the rest: Table.mu.
	cancel   func() // nil until the operation has started
	canceled bool
}

// destinationOf returns the tracked memory that an operation writes.
func (t *Table) destinationOf(c *rma.OpConfig) (dst []*mem.Tracked) {
	if c.Kind != rma.GetOp {
		return nil
	}
	add := func(b []byte) {
		if into := t.memory.Find(b); into != nil {
			dst = append(dst, into)
		}
	}
	add(c.Data)
	for _, p := range c.Pieces {
		add(p.Data)
	}
	return slices.Compact(dst)
}

func (t *Table) begin(sender *actor.PID, p *Port, id uint64, c *rma.OpConfig, start StartFunc) {
	req := &request{key: key{t.nameOf(sender), p, id}, dst: t.destinationOf(c)}
	if err := t.admit(sender, req); err != nil {
		t.finish(req, failure(c.Kind, p.peer, err))
		return
	}
	cancel := start(c, func(err error) { t.finish(req, err) })
	t.mu.Lock()
	req.cancel = cancel
	canceled := req.canceled // while it was starting
	t.mu.Unlock()
	if canceled {
		cancel()
	}
}

// refuse answers a request to an endpoint that has ended.
func (t *Table) refuse(sender *actor.PID, id uint64, err error) {
	req := &request{sender: t.nameOf(sender), id: id}
	_ = t.admit(sender, req) // err says more than its error
	t.finish(req, err)
}

func failure(kind rma.OpKind, peer string, err error) error {
	return &rma.OpError{Op: kind.String(), Err: err, Peer: peer}
}

// insert gives a request its ID, which it may take over from an orphan. Called with the lock held.
func (t *Table) insert(req *request) error {
	if other := t.byID[req.key]; other != nil && other.from.incarnation == req.from.incarnation && t.awaits(&other.from) {
		return rma.ErrDuplicateID
	}
	t.byID[req.key] = req
	for _, into := range req.dst {
		if t.gets[into] == nil {
			t.gets[into] = make(map[*request]struct{})
		}
		t.gets[into][req] = struct{}{}
	}
	return nil
}

func (t *Table) finish(req *request, err error) {
	t.mu.Lock()
	if t.byID[req.key] == req {
		delete(t.byID, req.key)
	}
	for _, into := range req.dst {
		if delete(t.gets[into], req); len(t.gets[into]) == 0 {
			delete(t.gets, into)
		}
	}
	if shared := req.from.shared; shared != nil {
		if shared.pending--; shared.pending == 0 {
			delete(t.outboxes, req.sender)
		}
	}
	t.mu.Unlock()
	t.deliver(&req.from, &rma.Done{ID: req.id, Err: err})
}

func (t *Table) cancel(sender *actor.PID, p *Port, id uint64) {
	if sender == nil {
		return
	}
	var due []func()
	t.mu.Lock()
	if req := t.byID[key{t.nameOf(sender), p, id}]; req != nil {
		due = req.markCanceled(due)
	}
	t.mu.Unlock()
	run(due)
}

// CancelOrphanedGets cancels the orphans that write to some memory. It does not wait for them.
func (t *Table) CancelOrphanedGets(into *mem.Tracked) {
	var due []func()
	t.mu.Lock()
	for req := range t.gets[into] {
		if !t.awaits(&req.from) {
			due = req.markCanceled(due)
		}
	}
	t.mu.Unlock()
	run(due)
}

// markCanceled appends the request's cancel function, if it is due, to a list that the caller runs after unlocking.
func (req *request) markCanceled(due []func()) []func() {
	if !req.canceled && req.cancel != nil {
		due = append(due, req.cancel)
	}
	req.canceled = true
	return due
}

func run(due []func()) {
	for _, cancel := range due {
		cancel()
	}
}
