package session

import (
	"time"

	"railyard/internal/feature"
	"railyard/wire"
)

// Fencing an HCA is a firmware command, which may hang for a minute. Frames are applied by the CPU, so a generation's count is final long
// before that. This file lets a generation be settled by its counts alone, and holds back only what an HCA can still write (rule 29).

// heldWrite is an RDMA write that the peer did not count, but that its HCA may still apply.
type heldWrite struct {
	item
	rejected bool
}

// Halted says that a one-sided generation's connection has ended and none of its calls is in progress, although its HCA may still
// access memory. A read that the connection left open for the HCA keeps its gets from completing until BreakOff. Drained must follow.
func (g *Generation) Halted(now time.Duration) {
	s, c := g.s, g.card
	s.now = now
	s.fence(g, ErrFenced)
	if c == nil || g.CountIsFinal() || g.tx.writing || s.closed != nil || !s.Has(feature.EarlyRetire) {
		return
	}
	c.halted = true
	g.spoilLandings()
	g.end.retireAt = s.now + s.cfg.ResendEvery
	s.due = true
	s.broadcast(control{retired: g})
	s.settle(g)
}

// CountIsFinal reports whether no more frames of the generation will be applied.
func (g *Generation) CountIsFinal() bool { return g.quiet || g.card != nil && g.card.halted }

// spoilLandings gives up the incomplete pieces of large messages, so that they are accepted on another generation.
func (g *Generation) spoilLandings() {
	g.rx.land.spoil()
	g.rx.land.asm = nil
	for i := range g.rx.next.all() {
		g.rx.next.at(i).spoil()
		g.rx.next.at(i).asm = nil
	}
}

// holdWrite keeps an unacknowledged item from being resent if it is an RDMA write that may still land, and reports whether it did.
// Otherwise the put could complete, and the old write then overwrite newer data.
func (g *Generation) holdWrite(it item, rejected bool) bool {
	if it.kind != wire.KindPlaced || g.end.peerFenced {
		return false
	}
	it.op.stray++
	g.card.strays = append(g.card.strays, it.op)
	g.card.held = append(g.card.held, heldWrite{it, rejected})
	return true
}

// releaseWrites frees a settled generation's RDMA writes once the peer's HCA is fenced, and reports whether any has to be resent. Our
// own HCA may still be hung, but it has no queue pair left to write to.
func (g *Generation) releaseWrites() (resend bool) {
	s, c := g.s, g.card
	if c == nil || c.released || !g.end.peerFenced {
		return false
	}
	held := c.held
	c.released, c.held = true, nil
	for i := range held {
		s.rerouteItem(&held[i].item, held[i].rejected)
	}
	c.freePlaces(s)
	c.releaseStrays(s)
	return len(held) > 0
}
