package outbound

import (
	"errors"
	"time"
)

// This file decides when a node keeps a message that has no credit, so that its sender need not wait for it.

// WaitMode says how a sender waits for credit.
type WaitMode uint8

const (
	// NoWait is a sender that cannot wait, such as AskAsync. Its message is kept or refused.
	NoWait WaitMode = iota
	// Overflow is NoWait for a message that must not be refused while the overflow budget lasts.
	Overflow
	// Plain is a sender without a result, such as a plain Send. It waits, but may be released from a wait cycle.
	Plain
	// Blocking is a sender with a context and a result. It prefers waiting, because it can still take its message back.
	Blocking
	// Expired is a sender whose deadline has passed. Its message may take more of the node's budget than a peer's share.
	Expired
)

// Waits reports whether the sender can wait: for credit, and briefly while the rails are behind.
func (w WaitMode) Waits() bool { return w == Plain || w == Blocking }

// growsWithin is how long a peer that has memory may take to enlarge its window.
const growsWithin = time.Second

// keepsAtOnce reports whether a message that has met an obstacle may be parked without a wait.
//
// A sender that can wait must feel a backlog while it sends, or it would take its work for done. It is spared only an outage, and the
// round trip in which the window grows for a single message.
func (o *Outbox) keepsAtOnce(now time.Duration, m *Message, why error) bool {
	stuck := o.stuck(now, m.Target.S)
	switch {
	case o.s.Silent():
		return true
	case m.Wait == Blocking:
		return false
	case m.Wait == Plain:
		return errors.Is(why, errMemory) && o.queues.parked == 0 && len(o.credit.marked) == 0
	}
	return !stuck
}

// keepsAtDeadline reports whether the message of a waiter whose time is up may be parked. A Blocking sender is refused instead, unless it
// has only been too brief for the window to grow. A caller always is, since it no longer wants its request to run.
func (o *Outbox) keepsAtDeadline(now time.Duration, w *Waiter) bool {
	m := &w.message
	if o.stuck(now, m.Target.S) {
		return false
	}
	growing := !o.pauses(&m.Target, m.Cost(), false) && now-o.queueOf(w).progressAt < growsWithin
	return m.Wait != Blocking || m.Receipt == nil && (o.s.Silent() || growing)
}

// park accepts a message that would have credit if neither node had a memory budget, and otherwise returns nil. It also does if this
// node's own budget is used up. The caller queues the result.
func (o *Outbox) park(m *Message) *Accepted {
	if o.control == nil || o.draining || o.stopped.Load() {
		return nil
	}
	window, cost := o.s.PeerWindow(), m.Cost()
	used, inFlight := o.inUse()+o.queues.parked, o.credit.inFlight(&m.Target)
	if q := o.queues.byTarget[m.Target.S]; q != nil {
		inFlight += q.parked
	}
	most := window
	if !o.isControl(&m.Target, cost) {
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
