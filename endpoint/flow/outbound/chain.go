package outbound

import (
	"time"

	"railyard/wire"
)

// This file tells a wait cycle from a slow actor.
//
// A node whose sender has stalled asks the peer for the length of its chain: 0 if the peer waits for no node, and otherwise one more than
// the longest chain of those that it waits for, which it asks in turn. Along a pipeline the length stays small. Around a cycle it grows
// with each round, up to MaxChain.

// MaxChain is the length of a chain that counts as a cycle.
const MaxChain = 8

// chainValidity is how long an answer is passed on to other nodes.
const chainValidity = time.Second

// chain is what the peer has last said about its chain.
type chain struct {
	length              uint64
	askedAt, answeredAt time.Duration
	asking              bool
}

// mayCycle reports whether a stalled sender may be part of a wait cycle. If that is not known yet, it asks the peer.
//
// Actors can also wait for each other in ways that no node sees, as through a stream. So a cycle is assumed just before the target would
// count as stuck.
func (o *Outbox) mayCycle(now time.Duration, w *Waiter) bool {
	c, q := &o.chain, o.queueOf(w)
	if c.length >= MaxChain && c.answeredAt > q.progressAt {
		return true
	}
	o.inquire(now)
	return now-o.idleSince(now, q.head().target.S) >= StuckAfter-growsWithin && (q.overflowing || !o.hopeless(now, w))
}

// checksForCycle reports whether the first send to fail at a stuck target must wait for the search for a cycle. The target may have stalled
// long before its window was full, so that no search has run.
func (o *Outbox) checksForCycle(now time.Duration, w *Waiter) bool {
	c, q := &o.chain, o.queueOf(w)
	if w.Limit != 0 || o.credit.queries[w.entry.target.S].gaveUp {
		return false
	}
	waitsForNone := c.length == 0 && c.answeredAt >= q.createdAt
	return !waitsForNone && now-q.createdAt < growsWithin
}

func (o *Outbox) inquire(now time.Duration) {
	if c := &o.chain; !c.asking && now-c.askedAt >= reviewEvery/2 {
		c.asking, c.askedAt = true, now
		o.sendControl(now, wire.ControlWindow, wire.WindowChange{Kind: wire.WindowInquiry}.Encode())
	}
}

// Chain returns the length of this node's chain through the peer. requests says that the node has open requests there.
func (o *Outbox) Chain(now time.Duration, requests bool) uint64 {
	switch {
	case o.stopped.Load() || !requests && !o.Waiting():
		return 0
	case o.blocksAtStuckActor(now):
		return MaxChain
	}
	o.inquire(now)
	if now-o.chain.answeredAt > chainValidity {
		return 1
	}
	return min(o.chain.length+1, MaxChain)
}

// AnswerInquiry sends the peer the longest Chain of all outboxes. If this one has stalled too, the two nodes wait for each other.
func (o *Outbox) AnswerInquiry(now time.Duration, longest uint64) {
	for _, q := range o.queues.all {
		if now-max(q.progressAt, q.createdAt) >= reviewEvery {
			longest = MaxChain
		}
	}
	o.Notify(now, wire.WindowChange{Kind: wire.WindowChainLength, Size: longest})
}

func (o *Outbox) chainAnswered(now time.Duration, length uint64) {
	c := &o.chain
	c.length, c.answeredAt, c.asking = min(length, MaxChain), now, false
	if c.length == MaxChain {
		o.reviewAt = now
	}
}
