package outbound

import (
	"slices"
	"time"
)

// This file keeps an actor that waits for a peer from counting as stuck. Go cannot tell which actor a blocked goroutine runs, so the rule
// covers its whole node. The wait pauses the count and does not restart it: brief waits of other goroutines must not hide a hung actor.

const (
	// blockedValidity is how long a Blocked notice holds without the next one.
	blockedValidity = 2 * StallReport
	// maxBlockedSpans is enough for the gaps between the spans to add up to more than StuckAfter.
	maxBlockedSpans = int(2 * StuckAfter / StallReport)
)

// blockedSpans holds the latest periods in which the peer has waited for credit, oldest first.
type blockedSpans []span

type span struct{ from, to time.Duration }

// note records a Blocked notice.
func (b *blockedSpans) note(now time.Duration) {
	if b.ongoing(now) {
		(*b)[len(*b)-1].to = now
		return
	}
	if len(*b) == maxBlockedSpans {
		*b = slices.Delete(*b, 0, 1)
	}
	*b = append(*b, span{now - StallReport, now})
}

func (b *blockedSpans) ongoing(now time.Duration) bool {
	return len(*b) > 0 && now-(*b)[len(*b)-1].to < blockedValidity
}

// discount moves the start of a stall forward by the time for which the peer has been blocked since, and to now while it still is.
func (b *blockedSpans) discount(now, since time.Duration) time.Duration {
	if b.ongoing(now) {
		return now
	}
	var blocked time.Duration
	for _, s := range *b {
		blocked += max(s.to-max(s.from, since), 0)
	}
	return since + blocked
}

// Blocks reports whether a sender or a put waits for credit here. A message that the node keeps blocks no goroutine.
func (o *Outbox) Blocks() bool { return slices.ContainsFunc(o.queues.all, (*queue).blocks) }

func (q *queue) blocks() bool { return q.entries.Len() > q.accepted }

// blocksAtStuckActor reports whether such a wait has outlasted StuckAfter without progress, as that of a sender with a context can. It may
// be part of a deadlock that the nodes cannot see, and that only another sender can break.
func (o *Outbox) blocksAtStuckActor(now time.Duration) bool {
	return slices.ContainsFunc(o.queues.all, func(q *queue) bool {
		return q.blocks() && now-q.createdAt >= StuckAfter && o.stuck(now, q.head().target.S)
	})
}
