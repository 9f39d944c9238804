package request

import (
	"errors"
	"time"

	"railyard/internal/base/peerclock"
)

// ErrOverloaded is the cause of a request that has waited too long for its actor.
var ErrOverloaded = errors.New("the actor is overloaded")

// ErrShedAfterPass replaces ErrOverloaded if an actor has run the request before.
var ErrShedAfterPass = errors.New("the request was passed on, and then refused by an overloaded actor")

// Queue records that a copy begins to wait for an actor of this node. With a zero time it may wait for as long as it takes.
func (r *Request) Queue(at peerclock.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queued = at
}

// Overdue reports whether a copy has waited for longer than limit, and may be refused. Shed follows.
//
// The copy of a request that has had its answer is like a one-way message: nobody would learn of its loss.
func (r *Request) Overdue(now peerclock.Time, limit time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.queued != 0 && time.Duration(now-r.queued) > limit && (!r.ended || r.givenUp)
}

// Shed records that an actor has refused a copy without running it.
func (r *Request) Shed() { r.Drop(ErrOverloaded) }
