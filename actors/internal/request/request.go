package request

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/rma"
)

// Waiter gets the result of a request, at most once and without a lock held. It must not block.
type Waiter interface{ Finish(reply any, err error) }

// Role says who waits for a Request.
type Role uint8

// The roles. Any other than ForeignCall and ForeignFuture is in the node's Table.
const (
	// Call is a call of this node.
	Call Role = iota
	// Future is a future of this node. As in protoactor, it ends as a dead letter even if an actor has forwarded it.
	Future
	// ForeignCall and ForeignFuture are this node's share of another node's request. If all its copies have moved on to other nodes, it
	// finishes without an error.
	ForeignCall
	ForeignFuture
)

// ErrPanicked is the cause of a request whose handler has panicked.
var ErrPanicked = errors.New("the actor panicked")

// Request is the state of one request on one node. Its methods are the events; any goroutine may call them, also after it has ended.
type Request struct {
	waiter Waiter
	table  *Table // nil unless it is in one
	id     string
	role   Role

	watchers atomic.Pointer[watcher]

	mu sync.Mutex
	// Owner of the rest: mu.
	ended   bool
	answer  bool  // it has ended with a reply
	givenUp bool  // its caller has ended it
	ran     bool  // an actor has received a copy, or may have
	copies  int32 // that may still lead to a reply
	active  int32 // copies in a handler or a router
	kept    int32 // copies whose handlers have returned without passing them on
	passes  int32 // how often it has been passed on
	homing  int32 // copies announced as returning to this node, less those that have arrived
	cause   error // why a copy was dropped; one with an unknown outcome takes precedence
	shed    shedding
	legs    []leg
	inline  [1]leg
	left    []string // nodes that have dropped a copy whose announcement has not arrived yet

	removed   bool      // it has left its table
	held      []Carrier // see hold
	firstHeld [1]Carrier
}

// Init prepares a request that has one copy.
func (r *Request) Init(role Role, w Waiter) { r.role, r.waiter, r.copies = role, w, 1 }

// update applies a change unless the request has ended, and ends it if no copy is left.
func (r *Request) update(change func()) {
	r.mu.Lock()
	if r.ended {
		r.mu.Unlock()
		return
	}
	change()
	ended := r.copies <= 0 && (r.cause != nil || r.role >= ForeignCall) && !r.awaitsReport()
	r.ended = ended
	r.mu.Unlock()
	if ended {
		r.finish(nil, r.failure())
	} else {
		r.announce()
	}
}

// failure classifies a request whose last copy is gone.
func (r *Request) failure() error {
	if r.cause == nil || !r.ran || errors.Is(r.cause, rma.ErrOutcomeUnknown) {
		return r.cause
	}
	if errors.Is(r.cause, ErrOverloaded) {
		return rma.Unknown(ErrShedAfterPass)
	}
	if r.role == Future || r.role == ForeignFuture {
		return r.cause
	}
	// Only the text: an error such as actor.ErrDeadLetter would invite a retry.
	if r.cause == actor.ErrDeadLetter { //nolint:errorlint // a wrapped one has a reason
		return rma.Unknown(errors.New("the request was passed on, and then found no actor"))
	}
	return rma.Unknown(fmt.Errorf("the request was passed on, and then failed: %s", r.cause.Error()))
}

func (r *Request) finish(reply any, err error) {
	r.waiter.Finish(reply, err)
	r.table.finished(r)
	r.announce()
}

// end marks the request as ended, and reports whether it was open.
func (r *Request) end(answer bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	open := !r.ended
	r.ended = true
	r.answer = r.answer || open && answer
	return open
}

// Answered reports whether the request has had its reply and was never passed on, so that no actor has a reason to send another.
func (r *Request) Answered() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answer && r.passes == 0
}

// Ended reports whether the request has its result.
func (r *Request) Ended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended
}

// Received reports whether a handler has received a copy, or may have.
func (r *Request) Received() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ran
}

// Reply ends the request with an actor's answer, and reports whether it was open.
func (r *Request) Reply(reply any, err error) bool {
	open := r.end(err == nil)
	if open {
		r.finish(reply, err)
	}
	return open
}

// Abandon ends a request that has been sent, because its caller or its node gives up.
func (r *Request) Abandon(cause error) {
	r.mu.Lock()
	open := !r.ended
	if open {
		r.ended, r.givenUp = true, true
	}
	r.mu.Unlock()
	if open {
		r.finish(nil, rma.Unknown(cause))
	}
}

// Close ends the request without telling the waiter, who gets the result in another way. It reports whether the request was open.
func (r *Request) Close() bool {
	open := r.end(r.role >= ForeignCall)
	if open {
		r.table.remove(r)
		r.announce()
	}
	return open
}

// Begin records that a handler has received a copy. Return or Panicked follows.
func (r *Request) Begin() (mark int32) {
	r.update(func() {
		r.ran, r.active, mark = true, r.active+1, r.passes
		if r.copies == 1 { // the handler may name the caller as the sender of other messages, which have not waited
			r.shed.queued = 0
		}
	})
	return mark
}

// Return records that a handler has returned. Unless it has passed the request on since Begin, its actor keeps the copy.
// open is false if the request had ended before.
func (r *Request) Return(mark int32) (kept, open bool) {
	r.update(func() {
		open = true
		if r.active--; r.passes == mark {
			r.kept, kept = r.kept+1, true
		} else {
			r.copies--
		}
	})
	return kept, open
}

// Panicked records that a handler has panicked. The copies that it has passed on remain.
func (r *Request) Panicked() {
	r.update(func() {
		r.active--
		r.drop(rma.Unknown(ErrPanicked))
	})
}

// Route records that a router has received a copy, which does not count as running it. Routed follows.
func (r *Request) Route() (mark int32) {
	r.update(func() { r.active, mark = r.active+1, r.passes })
	return mark
}

// Routed records that a router has sent the request to its routees, if it has any.
func (r *Request) Routed(mark int32) {
	r.update(func() {
		if r.active--; r.passes == mark {
			r.drop(cause.New("the router has no routee for it", actor.ErrDeadLetter))
		} else {
			r.copies--
		}
	})
}

// Pass records that an actor or a router is about to send the request on. Outside its handler, an actor sends the copy that it has kept.
func (r *Request) Pass() {
	r.update(func() {
		if r.passes++; r.active == 0 && r.kept > 0 {
			r.kept--
		} else {
			r.copies++
		}
	})
}

// Drop records that a copy on this node will get no reply. If that copy may have run, the cause wraps rma.ErrOutcomeUnknown.
func (r *Request) Drop(cause error) { r.update(func() { r.drop(cause) }) }

func (r *Request) drop(cause error) {
	if r.copies--; cause != nil && !errors.Is(r.cause, rma.ErrOutcomeUnknown) {
		r.cause = cause
	}
}
