package request

import (
	"errors"
	"sync/atomic"

	"railyard/internal/base/peerclock"
)

// A copy may be refused only if that ends its request, or the caller could get another actor's answer and never learn of the loss.
//
// A node knows that by itself if it has had the only copy all along. Otherwise it asks the caller's node for a permit. That grants one
// once the asker has the only copy that is left. An actor that has passed the request on may answer all the same, so until the permit is
// used or returned, the caller's node holds back every answer. The asker returns it before its own actor runs, or when
// the caller's node recalls it because an answer has come. Once the caller has given up, every asker gets one.

// ErrOverloaded is the cause of a request that has waited too long for its actor.
var ErrOverloaded = errors.New("the actor is overloaded")

// ErrShedAfterPass replaces ErrOverloaded if an actor has run the request before.
var ErrShedAfterPass = errors.New("the request was passed on, and then refused by an overloaded actor")

// shedding is the part of a Request that decides on a refusal. Owner: Request.mu.
type shedding struct {
	queued peerclock.Time // when the latest copy began to wait for an actor here; 0 if it may not be shed
	// shared means that actors beyond this node's knowledge may have the request.
	shared    bool
	refused   bool
	permitted bool // this node has a permit
	// wanted is the permit that another node has asked for last, and granted is set while it has that.
	wanted    *Permit
	granted   bool
	answering bool // an answer has come
}

// Permit allows the node of a session to refuse a request. That node chooses the Ticket.
type Permit struct {
	Holder Session
	Ticket uint64
	// Recall asks the holder to return the permit. It must not block.
	Recall func()

	granted bool // Owner: Request.mu.
}

// Queue records that a copy begins to wait for an actor of this node. With a zero time it may wait for as long as it takes.
func (r *Request) Queue(at peerclock.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shed.queued = at
}

// Requeue lets the wait of a copy begin anew, unless that may wait for as long as it takes.
func (r *Request) Requeue(at peerclock.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.shed.queued != 0 {
		r.shed.queued = at
	}
}

// Share records that actors beyond this node's knowledge may have the request. If it is this node's own, one of them may have run it.
func (r *Request) Share() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shed.shared = true
	r.ran = r.ran || r.role < ForeignCall
}

// waitsAlone reports whether the request is open, and its only copy that this node knows of is in a mailbox here.
func (r *Request) waitsAlone() bool {
	return !r.ended && r.shed.queued != 0 && r.copies == 1 && len(r.legs) == 0
}

// Shed refuses a copy that was queued before that time, if its caller learns of that or has given up. It reports whether it has.
func (r *Request) Shed(queuedBefore peerclock.Time, by interface{ CountRefusal() }) bool {
	r.mu.Lock()
	overdue := r.shed.queued != 0 && r.shed.queued < queuedBefore
	ends := overdue && r.waitsAlone() && (!r.shed.shared || r.shed.permitted)
	refused := ends || overdue && r.givenUp
	if ends {
		r.drop(ErrOverloaded)
		r.ended = true
		r.shed.refused = true
	}
	r.mu.Unlock()
	if refused {
		by.CountRefusal()
	}
	if ends {
		r.finish(nil, r.failure())
	}
	return refused
}

// Refused reports whether Shed has ended the request. No answer may then reach its caller.
func (r *Request) Refused() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.shed.refused
}

// IsShared reports whether Shed needs a permit.
func (r *Request) IsShared() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.shed.shared
}

// NeedsPermit reports whether a copy waits that Shed could refuse with a permit.
func (r *Request) NeedsPermit() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waitsAlone() && r.shed.shared
}

// SetPermitted records whether this node has a permit.
func (r *Request) SetPermitted(permitted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shed.permitted = permitted
}

// Want records that another node asks for a permit for this node's request. It calls granted if that node comes to have the only copy.
func (r *Request) Want(p Permit, granted func()) {
	r.update(func() {
		if !r.shed.granted {
			r.shed.wanted = &p
		}
	})
	check := func() {
		if r.grant(&p) {
			granted()
		}
	}
	r.Watch(check)
	check()
}

func (r *Request) grant(p *Permit) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &r.shed
	if r.givenUp && !p.granted {
		p.granted = true
		return true
	}
	if r.ended || s.wanted != p || s.granted || s.answering || s.shared || r.copies != 1 || len(r.legs) != 1 {
		return false
	}
	s.granted = r.legs[0].on(p.Holder) || r.legs[0].Address == p.Holder.Address()
	p.granted = s.granted
	return s.granted
}

// TakeBack records that a permit is not wanted any more.
func (r *Request) TakeBack(p Permit) {
	r.update(func() {
		if w := r.shed.wanted; w != nil && w.Ticket == p.Ticket && w.Holder.Address() == p.Holder.Address() {
			r.shed.wanted = nil
			r.shed.granted = false
		}
	})
}

// BeginAnswer records that an answer has arrived, and reports whether that must wait for another node's permit. AfterPermit then follows.
func (r *Request) BeginAnswer() (deferred bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shed.answering = true
	return !r.ended && r.shed.granted
}

// AfterPermit recalls the permit, and calls deliver once that is returned, or the request has ended. deliver must not block.
func (r *Request) AfterPermit(deliver func()) {
	r.mu.Lock()
	permit := r.shed.wanted
	r.mu.Unlock()
	if permit != nil {
		permit.Recall()
	}
	var delivered atomic.Bool // not a sync.Once, because deliver changes the request
	check := func() {
		if !r.BeginAnswer() && !delivered.Swap(true) {
			deliver()
		}
	}
	r.Watch(check)
	check()
}
