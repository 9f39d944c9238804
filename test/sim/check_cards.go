package main

import (
	"errors"

	"railyard/endpoint/session"
	"railyard/rma"
)

// What must hold of cards that write by themselves, besides what the memory shows. The checks know both ends and both cards.

// settledCards checks that a generation is settled only when its HCAs are fenced, or known to be hung. The memory check shows whether
// the writes that a hung one may still apply are held back.
func (e *End) settledCards(g *session.Generation) {
	for side, other := range e.epoch.lives.of(g).gens {
		if other == nil {
			continue
		}
		c := carrierOf(other)
		if q := c.sock.qp; q != nil && !q.destroyed && !c.e.node.dead && (!q.hung || other.IsQuiet()) {
			e.w.violate("%s settled generation %d of rail %d; the queue pair of its end %d lives", e, g.ID, g.Lane().ID, side)
		}
	}
}

// denials is, for one end, the peer's regions of which it has been told that a card refused them.
type denials map[uint64]bool

// denied notes what a failed place tells.
func (e *End) denied(w *write, cause error) {
	if !errors.Is(cause, rma.ErrAccess) {
		return
	}
	if region, alive := e.peer.cards.find(w.key, w.address); !alive {
		e.denials[region] = true
	}
}

// plannedPlaces: after a refusal nothing is planned for the region until its owner has confirmed the key, which it does not
// for a region that is gone (rule 24). Each place lies within the piece that its key is for (rule 23).
func (e *End) plannedPlaces(list []rma.Place) {
	for i := range list {
		if !e.peer.cards.covered(&list[i]) {
			e.w.violate("%s plans a place that its key does not cover", e)
		}
		if region, alive := e.peer.cards.find(list[i].Key, list[i].Address); !alive && e.denials[region] {
			e.w.violate("%s plans a place in region %d again, which its card has refused", e, region)
		}
	}
}

// leftCheck: with nothing under way a card has no registration but those of the generations that live.
func (e *End) leftCheck(exposed int) {
	if n := e.cards.regions; n > exposed {
		e.w.violate("%s has %d registrations with its cards; only %d are of generations that live", e, n, exposed)
	}
}
