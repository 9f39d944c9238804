package outbound

import (
	"errors"
	"time"
)

// This file tells a stuck actor from a slow one. Only a stuck one ends a wait that has no deadline.

// StuckAfter is how long an actor must process nothing to be stuck.
const StuckAfter = 30 * time.Second

var errStuck = errors.New("the actor has processed nothing for " + StuckAfter.String() + " (set Config.SendWait to wait longer)")

// query is an empty credit mark that has not returned; see credit.query.
type query struct {
	since time.Duration // the actor has shown no progress after this
	// stalled is set once the peer has confirmed that. Until then the query may be in flight behind other messages.
	stalled bool
	// gaveUp is set once a send has failed because of the stall.
	gaveUp bool
}

// reasons records when each cause of a lack of progress, other than a stuck actor, last applied.
type reasons struct {
	silentAt     time.Duration // the peer could not be heard
	backloggedAt time.Duration // the rails were behind
	movedAt      time.Duration // other actors at the peer processed messages
	blocked      blockedSpans
}

// idleSince is stalledSince, less the time for which the target's node has waited for credit.
func (o *Outbox) idleSince(now time.Duration, target string) time.Duration {
	return o.reasons.blocked.discount(now, o.stalledSince(now, target))
}

// stalledSince returns since when a target is known to have processed nothing. That is now if nothing has waited for it.
func (o *Outbox) stalledSince(now time.Duration, target string) time.Duration {
	x := &o.reasons
	if o.s.Silent() {
		x.silentAt = now
	}
	if o.unacked.counted > 0 {
		x.backloggedAt = now
	}
	asked, open := o.credit.queries[target]
	if asked.stalled {
		return max(asked.since, x.silentAt)
	}
	since := now
	backloggedAt := x.backloggedAt
	if q := o.queues.byTarget[target]; q != nil {
		since = max(q.progressAt, q.createdAt)
		if q.caughtUpAt <= since && o.unacked.counted == 0 {
			q.caughtUpAt = now
		}
		if q.caughtUpAt > since { // the target has its messages, so later traffic to others explains nothing
			backloggedAt = min(backloggedAt, q.caughtUpAt)
		}
		if x.movedAt > since && heldByOthers(o.shortage(&q.head().target, q.head().cost)) {
			since = x.movedAt
		}
	}
	if open {
		since = min(since, asked.since)
	}
	return max(since, x.silentAt, backloggedAt)
}

func (o *Outbox) stuck(now time.Duration, target string) bool {
	return now-o.idleSince(now, target) >= StuckAfter
}

// noteStuck records that a send has failed at a stuck target, so that later ones need not wait as long.
func (o *Outbox) noteStuck(target string) {
	if asked, open := o.credit.queries[target]; open {
		asked.gaveUp = true
		o.credit.setQuery(target, asked)
	}
}

// heldByOthers reports whether a shortage can last although its target is idle.
func heldByOthers(why error) bool { return errors.Is(why, errMemory) || errors.Is(why, errWindow) }

// noteReport records what a report says about its target's progress. processed is 0 in the answer to a query.
func (o *Outbox) noteReport(now time.Duration, target string, processed uint64) {
	if processed > 0 {
		o.reasons.movedAt = now
		o.queues.progressed(now, target)
		o.credit.noteProgress(now, target)
		return
	}
	q := o.queues.byTarget[target]
	if q == nil {
		return
	}
	// An idle target answers a query too. That is no progress for a sender whose memory is held by others, perhaps in a wait cycle.
	if !heldByOthers(o.shortage(&q.head().target, q.head().cost)) {
		o.queues.progressed(now, target)
	}
}

// MovedAt returns when an actor for which messages are queued has last returned credit, or 0.
func (o *Outbox) MovedAt() (at time.Duration) {
	for _, q := range o.queues.all {
		at = max(at, q.progressAt)
	}
	return at
}

// GivesUpAt returns when a shutdown should stop waiting for the queued messages: when all their targets are stuck. If wait is not 0, a
// reported stall of that length is enough. It is meaningful only while Waiting.
func (o *Outbox) GivesUpAt(now, wait time.Duration) (at time.Duration) {
	gated, movedAt := 0, o.drainAt
	for _, q := range o.queues.all {
		target := q.head().target.S
		since, limit := o.idleSince(now, target), StuckAfter
		if wait != 0 && o.credit.queries[target].stalled && !q.overflowing { // a released sender has felt no backpressure
			since, limit = max(since, o.drainAt), wait
		}
		at, movedAt = max(at, since+limit), max(movedAt, q.progressAt)
		gated += q.notifications
	}
	if o.s.Operations() > gated { // puts, gets or flushes are open
		return max(at, movedAt+StuckAfter)
	}
	return max(at, movedAt+growsWithin)
}
