package outbound

import (
	"errors"
	"time"
)

// Reasons why a message has to wait.
var (
	errQueued  = errors.New("earlier messages wait for credit")
	errShare   = errors.New("the actor has its share of the window in flight")
	errWindow  = errors.New("the peer's actors have not processed earlier messages")
	errMemory  = errors.New("the peer has not set enough of its Config.MaxMemory aside for this node")
	errPaused  = errors.New("the actor holds its share of the peer's Config.MaxMemory")
	errUnacked = errors.New("messages that the peer has not acknowledged hold their share of this node's Config.MaxMemory")
)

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
	if !yielding && 2*used+cost <= min(most, limit) { // the usual case: no target can have reached its share, so none is looked up
		return nil
	}
	if o.isControl(target, cost) {
		most, limit, yielding = window, o.controlLimit(), false
	}
	inFlight, size := o.credit.inFlight(o.s, target), min(limit, window)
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

// expedites reports whether the target's first queued message was accepted, and more than its sender waits for it: a flush, a fence
// or a shutdown. Backpressure is too late for such a message, so it goes while the peer has memory.
func (o *Outbox) expedites(target *Name) bool {
	if !o.Waiting() {
		return false
	}
	q := o.queues.byTarget[target.S]
	return q != nil && q.head().accepted != nil && (q.head().serial <= o.flushed || o.draining)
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

// mayParkAtOnce reports whether a message that has met an obstacle may be parked without a wait.
//
// A sender that can wait must feel a backlog while it sends, or it would take its work for done. It is spared only an outage, and the
// round trip in which the window grows for a single message. Any other is refused once its target is stuck, unless the window may grow.
func (o *Outbox) mayParkAtOnce(now time.Duration, m *Message, why error) bool {
	switch q := o.queues.byTarget[m.Target.S]; {
	case o.s.Silent():
		return true
	case m.Blocking || m.canWait():
		return !m.Blocking && errors.Is(why, errMemory) && o.queues.parked == 0 && len(o.credit.marked) == 0
	case errors.Is(why, errPaused) || q != nil && now-q.progressAt >= growsWithin:
		return !o.stuck(now, m.Target.S)
	}
	return true
}

// park accepts a message that would have credit if neither node had a memory budget, and otherwise returns nil. It also does if this
// node's own budget is used up. The caller queues the result.
func (o *Outbox) park(m *Message) *Accepted {
	if o.control == nil || o.draining || o.stopped.Load() {
		return nil
	}
	window, cost := o.s.PeerWindow(), m.Cost()
	used, inFlight := o.inUse()+o.queues.parked, o.credit.inFlight(o.s, &m.Target)
	if q := o.queues.byTarget[m.Target.S]; q != nil {
		inFlight += q.parked
	}
	most := window
	if m.Patient { // it cannot be sent into the reserve, so behind stuck actors it would block every flush and the shutdown
		most -= o.reserve()
	}
	if used+cost > most || overShare(inFlight, cost, used, window, window) {
		return nil
	}
	a := o.budget.park(m, o.address, o.queues.memory, o.parking.permits(o.queues.memory, cost+entryOverhead))
	if a != nil {
		o.parking.spend(a.parked)
	}
	return a
}

// A target is stuck once it has processed nothing for stuckAfter. If its node has no room to expedite a message, which would then block
// flushes, a reported stall of stuckWithoutRoom is enough.
const (
	stuckAfter       = 30 * time.Second
	stuckWithoutRoom = 3 * time.Second
)

// stuck reports whether a target is stuck, so that its messages are not worth parking. During an outage that cannot be known.
func (o *Outbox) stuck(now time.Duration, target string) bool {
	q, stalledAt, limit := o.queues.byTarget[target], o.credit.queries[target], stuckWithoutRoom
	if p := o.window.paused[target]; p != nil && p.allowance > 0 {
		limit = stuckAfter
	}
	return !o.s.Silent() && (stalledAt != 0 && now-stalledAt >= limit-StallReport || q != nil && now-q.progressAt >= stuckAfter)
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
