package outbound

import (
	"container/list"
	"errors"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// Waiter is a sender that blocks until its message has credit. The outbox calls its functions from inside its own methods, so they must not
// block or call back.
//
// Actors that wait for each other's credit would deadlock, since a blocked actor processes nothing. So a sender is released if its target
// has stalled, some peer waits for an actor of this node, and the nodes wait for each other (chain.go). Its message then keeps its place in
// the queue at the expense of the overflow budget.
type Waiter struct {
	// Done is called once, with the result of the send.
	Done func(error)
	// Stalled is called at intervals while the target makes no progress. The sender then calls Release if a peer may be waiting for
	// this node. It is nil for a sender that waits until Expire, whatever its target does.
	Stalled func()
	// Limit is the length of the sender's deadline, or 0 if it has none. Once the target has stalled for that long, the send fails at once
	// if the target is stuck, or if a Release finds the budget used up.
	Limit time.Duration

	entry   entry
	message Message
	refusal error         // why the message had to wait
	watch   *list.Element // in Outbox.watched
}

const (
	// stallAfter is how long a target must make no progress before its senders suspect a cycle.
	stallAfter = 250 * time.Millisecond
	// reviewEvery is how often they are asked again, because a peer may start waiting for this node at any time.
	reviewEvery = stallAfter / 4
)

// Wait sends a message now if it has credit, and otherwise queues it. Its memory must stay unchanged until w.Done is called.
func (o *Outbox) Wait(now time.Duration, m *Message, w *Waiter) {
	err := ErrStopped
	if !o.stopped.Load() {
		err = o.admit(now, m, session.Ticket{})
	}
	if !errors.Is(err, rma.ErrWindowFull) {
		w.Done(err)
		return
	}
	w.message, w.refusal, w.entry = *m, err, entry{target: m.Target, cost: m.Cost(), waiter: w}
	o.push(now, &w.entry)
	m.Receipt.queued(now)
	if w.Stalled == nil {
		return
	}
	if at := o.nextReview(now, w); !o.reviewing() || at < o.reviewAt {
		o.reviewAt = at
	}
	w.watch = o.watched.PushBack(w)
	o.review(now, w)
}

// Release answers Waiter.Stalled: the sender may be part of a cycle. It does nothing if the target has made progress since.
func (o *Outbox) Release(now time.Duration, w *Waiter) {
	if !w.waiting() || o.stopped.Load() {
		return
	}
	q := o.queueOf(w)
	stalled := now - q.progressAt
	if stalled < stallAfter || !o.mayCycle(now, w) {
		return
	}
	err := o.moveToBudget(w)
	// Every node of a cycle waits for credit, so that is no reason to go on waiting once the budget is used up.
	deadlocked := now-o.stalledSince(now, w.entry.target.S) >= max(StuckAfter, w.Limit)
	if err != nil && (w.Limit != 0 && stalled >= w.Limit || deadlocked) {
		o.withdraw(now, w, err)
	}
}

// Expire ends a wait whose time is up, unless it has ended. The message may be parked, or move to the overflow budget as with
// Release. Otherwise the send fails with an error that wraps rma.ErrWindowFull and cause.
func (o *Outbox) Expire(now time.Duration, w *Waiter, inCycle bool, end error) {
	if !w.waiting() {
		return
	}
	keep := o.keepsAtDeadline(now, w)
	w.message.Wait = Expired
	if keep && o.parkWaiter(w) {
		return
	}
	if w.Stalled != nil && (inCycle || o.queueOf(w).overflowing) && !o.stopped.Load() {
		if err := o.moveToBudget(w); err != nil {
			o.withdraw(now, w, err)
		}
		return
	}
	o.withdraw(now, w, cause.Ended(end, w.refusal))
}

// Recall ends a wait with ErrStopped, unless it has ended, because the sender's address may now lead to another peer.
func (o *Outbox) Recall(now time.Duration, w *Waiter) { o.Fail(now, w, ErrStopped) }

// Fail ends a wait with an error, unless it has ended.
func (o *Outbox) Fail(now time.Duration, w *Waiter, err error) {
	if w.waiting() {
		o.withdraw(now, w, err)
	}
}

// parkWaiter reports whether it could park a waiter's message.
func (o *Outbox) parkWaiter(w *Waiter) bool {
	a := o.park(&w.message)
	if a != nil {
		o.acceptWaiter(w, a)
	}
	return a != nil
}

func (w *Waiter) waiting() bool { return w.entry.place != nil && w.entry.waiter != nil }

func (o *Outbox) queueOf(w *Waiter) *queue { return o.queues.byTarget[w.entry.target.S] }

// moveToBudget turns a waiter's entry into an accepted message, to break a wait cycle. The overflow budget is for what exceeds the window.
func (o *Outbox) moveToBudget(w *Waiter) (err error) {
	a := o.park(&w.message)
	if a == nil {
		if a, err = o.budget.overflow(&w.message, o.address); err != nil {
			return err
		}
	}
	o.queueOf(w).overflowing = true
	o.acceptWaiter(w, a)
	return nil
}

// acceptWaiter releases a sender. The copy of its message keeps its place in the queue.
func (o *Outbox) acceptWaiter(w *Waiter, a *Accepted) {
	a.Receipt.Sign(o)
	o.unwatch(w)
	w.message, w.entry.waiter, w.entry.accepted, w.entry.ticket = Message{}, nil, a, o.s.TakeTicket()
	o.queues.count(&w.entry, 1)
	w.Done(nil)
}

// finish removes a waiter's entry and gives it its result. It reports whether the entry was the first in its queue.
func (o *Outbox) finish(w *Waiter, err error) (first bool) {
	first = o.remove(&w.entry)
	w.Done(err)
	return first
}

// withdraw fails a waiter. The entry behind it may be small enough to be sent now.
func (o *Outbox) withdraw(now time.Duration, w *Waiter, err error) {
	if o.finish(w, err) {
		o.Serve(now)
	}
}

func (o *Outbox) unwatch(w *Waiter) {
	if w.watch != nil {
		o.watched.Remove(w.watch)
		w.watch = nil
	}
}

// nextReview returns when a waiter's target will count as stalled, but no sooner than reviewEvery from now.
func (o *Outbox) nextReview(now time.Duration, w *Waiter) time.Duration {
	return max(o.queueOf(w).progressAt+stallAfter, now+reviewEvery)
}

// hopeless reports whether a waiter's target is stuck, and has been idle for at least the waiter's Limit.
func (o *Outbox) hopeless(now time.Duration, w *Waiter) bool {
	return now-o.idleSince(now, w.entry.target.S) >= max(StuckAfter, w.Limit)
}

// review acts on a waiter whose target has stalled.
func (o *Outbox) review(now time.Duration, w *Waiter) {
	q, hopeless := o.queueOf(w), o.hopeless(now, w)
	switch {
	case o.s.Silent() && o.parkWaiter(w): // the outage began while it waited
	case hopeless && !q.overflowing && o.checksForCycle(now, w):
		o.inquire(now)
		w.Stalled()
	case hopeless && !q.overflowing:
		o.noteStuck(w.entry.target.S)
		o.withdraw(now, w, cause.Mark(errStuck, w.refusal))
	case now-q.progressAt < stallAfter:
	case q.overflowing:
		o.Release(now, w)
	default:
		w.Stalled()
	}
}

// reviewWaiters reviews every watched waiter, and schedules the next round.
func (o *Outbox) reviewWaiters(now time.Duration) {
	waiters := make([]*Waiter, 0, o.watched.Len()) // a copy, because reviewing one waiter may finish others
	for at := o.watched.Front(); at != nil; at = at.Next() {
		waiters = append(waiters, at.Value.(*Waiter))
	}
	o.reviewAt = now + stallAfter
	for _, w := range waiters {
		if w.waiting() {
			o.reviewAt = min(o.reviewAt, o.nextReview(now, w))
			o.review(now, w)
		}
	}
}
