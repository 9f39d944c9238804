package endpoint

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/railset"
)

// This file has the messages of the node and endpoint actors. They also receive the reports of rails and NICs, which package rail defines.

// Messages to the node actor.
type (
	// spawnEndpoint starts an endpoint's actor. The reply, spawned, means that e.pid and e.port are set.
	spawnEndpoint struct{ e *Endpoint }
	spawned       struct{}
	// revive restarts an endpoint actor that panicked, once its session has ended, so that it empties its mailbox.
	revive struct {
		disposable
		child *actor.PID
	}
)

// Messages that the endpoint actor must handle before it stops, because a caller or a connection waits for them.
type (
	// startOp starts an operation, behind those that were queued before it.
	startOp struct {
		ticket
		o *operation
	}
	// cancelOp cancels an operation.
	cancelOp struct {
		ticket
		o *operation
	}
	// abandonOp stops waiting for the peer to confirm a cancel.
	abandonOp struct {
		ticket
		o *operation
	}
	// accepted brings an incoming connection that has completed its handshake.
	accepted struct {
		ticket
		event railset.Accepted
	}
)

// Messages to the endpoint actor that no longer matter once it has stopped.
type (
	// railEvent carries an event for the rail set. If done is not nil, it is closed once the event is in force (Endpoint.askRails).
	railEvent struct {
		disposable
		event railset.Event
		done  chan<- struct{}
	}
	// railTimer means that the rail set's deadline has come.
	railTimer struct{ disposable }
	// railsChanged means that a lane has come up, gone down or fallen silent.
	railsChanged struct{ disposable }
	// peerLeft means that the peer has said goodbye, or has refused a connection because it is shutting down.
	peerLeft struct{ disposable }
	// peerRestarted means that another process answers at the peer's address, and that the former one is silent.
	peerRestarted struct{ disposable }
	// sessionLost means that the peer no longer knows the session with this id, or has refused to open it.
	sessionLost struct {
		disposable
		id    []byte
		cause error
	}
	// finish means that the endpoint has ended. The actor stops once no ticket is outstanding.
	finish struct{ disposable }
)

// ticket marks a message that Endpoint.submitted counts. It is used once: by the actor, or by the cleanup after the actor has panicked.
type ticket struct{ used atomic.Bool }

func (t *ticket) use() bool { return t.used.CompareAndSwap(false, true) }

// ticketed is a message with a ticket.
type ticketed interface{ use() bool }

// submit sends the actor a message with a ticket. It sends nothing, and reports false, if the endpoint is ending.
func (e *Endpoint) submit(message ticketed) bool {
	e.mu.Lock()
	if e.endCause() != nil {
		e.mu.Unlock()
		return false
	}
	e.submitted.Add(1)
	e.mu.Unlock()
	e.root.Send(e.pid, message)
	return true
}

// handled uses a message's ticket.
func (e *Endpoint) handled(m ticketed) {
	if m.use() {
		e.submitted.Add(-1)
	}
}

// disposable keeps a message that arrives after its actor has stopped out of the dead letter log.
type disposable struct{}

// IgnoreDeadLetterLogging implements actor.IgnoreDeadLetterLogging.
func (disposable) IgnoreDeadLetterLogging() {}
