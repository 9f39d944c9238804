package rmaport

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// requester is the process that has requested an operation. Operations go on when it ends. Their results then become dead letters or,
// after a restart, rma.Orphaned.
type requester struct {
	pid     *actor.PID
	process actor.Process
	// Either of these is set, unless the process had ended before the request.
	incarnation *local.Incarnation // of an actor
	shared      *sharedOutbox      // of a future, a router or any other process
}

// sharedOutbox keeps the results for one PID in order. It is in Table.outboxes while it has pending requests.
type sharedOutbox struct {
	local.Outbox
	pending int // Owner: Table.mu
}

// awaits reports whether the incarnation that made the request is still running.
func (t *Table) awaits(r *requester) bool {
	if r.incarnation != nil {
		return !r.incarnation.Ended()
	}
	_, alive := t.system.ProcessRegistry.Get(r.pid)
	return alive && r.shared != nil
}

// deliver posts a request's result. It runs in the node's own goroutines, so it never waits for the requester.
func (t *Table) deliver(r *requester, done *rma.Done) {
	switch {
	case r.incarnation != nil:
		r.incarnation.Post(done, orphan)
	case t.awaits(r):
		r.shared.Post(t.system, r.pid, r.process, done)
	default:
		t.system.DeadLetter.SendUserMessage(r.pid, done)
	}
}
