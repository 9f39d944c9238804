package main

import (
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// This file has the operator who admits barred nodes, and checks that a replaced guest stays out until then.

// admit does what the command does until a deadline, at any node that takes itself for the primary.
func (w *world) admit(barred *node, deadline time.Duration) {
	if n := w.any(); n.member != nil && n.thaw <= w.now && len(n.waiting) == 0 {
		s := n.member.Status()
		if s.Open && s.RevokedStored && !slices.Contains(s.Barred, barred.name) {
			return
		}
		if s.Open {
			w.tally.Admitted++
			barred.admitted = w.now
			n.step(replica.Readmit{Node: barred.name})
		}
	}
	if w.now < deadline {
		w.after(w.upTo(beat), func() { w.admit(barred, deadline) })
	}
}

// barred returns the nodes that the primary refuses, and reports whether a quorum knows that.
func (w *world) barred() (nodes []replica.Name, stored bool) {
	if p := w.nodes[w.index(w.roster.Primary)]; p.member != nil {
		s := p.member.Status()
		return s.Barred, s.RevokedStored
	}
	return nil, false
}

// admitAll lifts every bar of a healthy volume.
func (w *world) admitAll() {
	for _, n := range w.nodes {
		w.admit(n, w.now+settled)
	}
	if !w.run(w.now+settled, func() bool { nodes, stored := w.barred(); return stored && len(nodes) == 0 }) {
		w.violate("a node cannot be admitted\n%s", w.standing())
	}
}

// staysOut checks the first write of a connection, which follows h in a log.
func (w *world) staysOut(c *connection, at replica.Position, h *holding) {
	for ; h != nil && h.before != nil; h = h.before {
		old, next := h.before.conn, h.conn
		replaced := old.at != next.at && old.g != next.g && !old.quit && !old.excluded
		if replaced && c.at == old.at && c.at.admitted < h.since {
			w.violate("client %s writes %v at %s, where %s was replaced, and nobody has admitted that node", c, at, c.at.name, old)
		}
	}
}

// comeback has the only guest lose its connection to a crash of its node. If another guest writes meanwhile, the first must stay out even
// after that one has left, until it is admitted. Otherwise it needs no operator.
func (w *world) comeback(g *guest) {
	w.settleGuest(g)
	home, replaced := g.conn.at, len(w.roster.Members) > 2 && w.chance(0.5)
	w.unattended = true
	defer func() { w.unattended = false }()
	home.crash(false)
	g.disconnect(false)
	if replaced {
		w.tally.Comebacks++
		w.writeOnce()
	}
	home.start()
	g.pinned, g.resting, g.acked = home, 0, 0
	defer func() { g.pinned = nil }()
	if !w.run(w.now+settled+guestTimeout, func() bool { return g.acked > 0 || g.conn != nil && g.conn.local.Barred() }) {
		w.violate("a client has no answer after its node has restarted\n%s", w.standing())
	}
	if wrote := g.acked > 0; wrote == replaced {
		w.violate("a client whose node has restarted was replaced: %v, and has written: %v", replaced, wrote)
	}
	if !replaced {
		w.barsNobody("a client has reconnected")
	}
	w.admitAll()
}

// barsNobody checks that an ordinary event leaves the operator nothing to do.
func (w *world) barsNobody(event string) {
	if nodes, _ := w.barred(); len(nodes) > 0 {
		w.violate("%v are barred, although only %s", nodes, event)
	}
}

// writeOnce has a new guest write and leave.
func (w *world) writeOnce() {
	g := w.newGuest()
	g.run()
	if !w.run(w.now+settled+guestTimeout, func() bool { return g.acked > 0 }) {
		w.violate("a replacement cannot write\n%s", w.standing())
	}
	w.guests = w.guests[:len(w.guests)-1]
	g.disconnect(true)
}
