package outbound

import (
	"errors"
	"fmt"
	"time"

	"railyard/rma"
)

// Reasons why a message has to wait.
var (
	errQueued  = errors.New("earlier messages are still waiting")
	errShare   = errors.New("the actor has its share of the window in flight")
	errWindow  = errors.New("the peer's actors have not processed earlier messages")
	errMemory  = errors.New("the peer has not set enough of its Config.MaxMemory aside for this node")
	errPaused  = errors.New("the actor holds its share of the peer's Config.MaxMemory")
	errUnacked = errors.New("messages that the peer has not acknowledged hold their share of this node's Config.MaxMemory")
)

// creditError is the error of a message that has to wait. Most are sent later, so the text is made only on demand.
type creditError struct {
	why      error
	inFlight uint64 // to its target
}

func (e *creditError) Error() string {
	if e.inFlight >= 1<<20 && (errors.Is(e.why, errShare) || errors.Is(e.why, errQueued)) {
		return fmt.Sprintf("no credit: the actor has yet to process %d MiB from this node", e.inFlight>>20)
	}
	return "no credit: " + e.why.Error()
}

func (e *creditError) Unwrap() []error { return []error{e.why, rma.ErrWindowFull} }

// priority protects a large message from starvation by smaller ones, which would take each bit of credit as it returns.
//
// Later messages to other targets cannot simply wait behind it, because the missing credit may be held by an actor that never returns it.
// So they pass until they have taken a quarter of the window. Then they are held for as long as credit keeps coming back.
type priority struct {
	entry  *entry // the oldest that is within its target's share, but does not fit the window; nil if there is none
	passed uint64 // bytes sent ahead of entry
	// While later messages are held, holdUntil is when to check whether more of the window is free than freeBefore.
	holdUntil  time.Duration
	freeBefore uint64
}

// holdFor is how long later messages are held without any credit coming back.
const holdFor = 250 * time.Millisecond

// obstacle returns why a new message has to wait, or nil.
func (o *Outbox) obstacle(target *Name, cost uint64) error {
	if !o.Waiting() && o.unacked.ceiling == 0 && len(o.window.paused) == 0 && o.withinAnyShare(cost) { // the usual case
		return nil
	}
	if o.Waiting() && o.queues.byTarget[target.S] != nil {
		return errQueued
	}
	return o.shortage(target, cost)
}

// shortage returns why a message has to wait although no earlier one to its target does, or nil.
func (o *Outbox) shortage(target *Name, cost uint64) error {
	if o.keepsTooMuch(target, cost) {
		return errUnacked
	}
	why := o.creditShortage(target, cost)
	if why != nil && target.Cache.Once && o.credit.mayBorrow(o.s, cost) {
		return nil
	}
	return why
}

// entryShortage is shortage for the first entry of a queue.
func (o *Outbox) entryShortage(e *entry) error {
	if e.isTerminated() {
		return nil
	}
	e.target.Cache.bind(o.s)
	return o.shortage(&e.target, e.cost)
}

// creditShortage returns which of the peer's limits a message would exceed, or nil.
//
// A target may have as many bytes in flight as remain free: half of the window if it is alone, a third each for two, and so on. Slow actors
// therefore leave credit for the others. While an entry has priority, other targets get only their minimum share. Control messages may
// also use the reserve, and yield to no one.
func (o *Outbox) creditShortage(target *Name, cost uint64) error {
	expedited := o.expedites(target)
	if o.pauses(target, cost, expedited) {
		return errPaused
	}
	window, used, yielding := o.s.PeerWindow(), o.inUse(), o.priority.entry != nil
	most, limit := window-o.reserve(), o.s.PeerWindowSize()+o.credit.borrowed
	if !yielding && o.withinAnyShare(cost) {
		return nil
	}
	if o.isControl(target, cost) {
		most, limit, yielding = window, o.controlLimit(), false
	}
	inFlight, size := o.credit.inFlight(target), min(limit, window)
	if expedited {
		size = window
	}
	switch {
	case overShare(inFlight, cost, used, size, window) || yielding && inFlight > window/minShareDivisor:
		return errShare
	case yielding && o.priority.passed > window/4:
		return errQueued
	case used+cost > most:
		return errWindow
	case used+cost > limit:
		return errMemory
	}
	return nil
}

// withinAnyShare reports whether so little of the window is in use that no target can have reached its share, so that none is looked up.
func (o *Outbox) withinAnyShare(cost uint64) bool {
	return 2*o.inUse()+cost <= min(o.s.PeerWindow()-o.reserve(), o.s.PeerWindowSize()+o.credit.borrowed)
}

// expedites reports whether the target's first queued message was accepted, and holds up a flush, a fence, a Terminated or a
// shutdown. Backpressure is too late for such a message, so it goes while the peer has memory.
func (o *Outbox) expedites(target *Name) bool {
	if !o.Waiting() {
		return false
	}
	q := o.queues.byTarget[target.S]
	return q != nil && q.head().accepted != nil && (q.head().serial <= o.flushed || o.draining || q.terminated > 0)
}

// Expedite follows the start of a flush or a fenced operation, which waits for the messages that have been accepted.
func (o *Outbox) Expedite(now time.Duration) {
	if o.Waiting() {
		o.flushed = o.queues.serial
		o.Serve(now)
	}
}

// overShare reports whether a message would take its target beyond its share of a window's current size. In the maximum window a target
// has a minimum share, because the bytes since its last mark count as in flight.
func overShare(inFlight, cost, used, size, window uint64) bool {
	return inFlight+cost+used > size && (inFlight > window/minShareDivisor || inFlight > 0 && size < window)
}

// admitted records that a message or notification was sent while others may be waiting.
func (o *Outbox) admitted(now time.Duration, target string, cost uint64) {
	o.queues.progressed(now, target)
	p := &o.priority
	if p.entry == nil {
		return
	}
	p.passed += cost
	if p.passed > o.s.PeerWindow()/4 {
		p.holdUntil, p.freeBefore = now+holdFor, o.Free()
	}
}

// reviewHold extends the hold on later messages if credit has come back, and otherwise lets another quarter of the window pass.
func (o *Outbox) reviewHold(now time.Duration) {
	p := &o.priority
	if !o.stopped.Load() && o.Free() > p.freeBefore {
		p.holdUntil, p.freeBefore = now+holdFor, o.Free()
		return
	}
	p.passed, p.holdUntil = 0, 0
	o.Serve(now)
}
