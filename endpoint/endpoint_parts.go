package endpoint

import (
	"sync"
	"time"

	"railyard/endpoint/session"
)

// operationTable tracks operations from acceptance to completion, and recycles their records.
//
// Owner: Endpoint.mu. Invariant: a record is in at most one of handed, open and freeOps.
type operationTable struct {
	handles []operation   // for the next operations
	freeOps []*session.Op // records for operations, empty, at most maxFreeOps
	// handed holds the operations that were accepted and are still on their way through the actor.
	handed  []*session.Op
	open    openOps
	waiters *sync.Pool // of *waiter; needs no lock
}

// alarm is the timer for the session's next deadline.
//
// Owner: Endpoint.mu.
type alarm struct {
	timer *time.Timer
	armed time.Duration // when timer fires; 0: not armed
}

// signals are the channels on which callers wait. Endpoint.mu guards calm.
type signals struct {
	up   chan struct{} // closed when the first rail is up
	down chan struct{} // closed when it has ended
	calm chan struct{} // closed and replaced whenever a generation has become quiet
}

// wasUp reports whether a rail has ever been up for data.
func (s *signals) wasUp() bool {
	select {
	case <-s.up:
		return true
	default:
		return false
	}
}

// markUp releases the callers that wait for the first rail, and reports whether this is the first call.
func (s *signals) markUp() bool {
	if s.wasUp() {
		return false
	}
	close(s.up)
	return true
}
