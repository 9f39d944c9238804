package main

import (
	"errors"
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// This file checks the right to write. It judges by the logs and by what the guests really did, not by what the members believe.

// holding is a run of one connection's writes in a log.
type holding struct {
	conn   *connection
	before *holding
	since  time.Duration
}

// tracks follows the end of the node's log, and checks each guest's write that the node orders as primary.
func (n *node) tracks(effect replica.Effect) {
	w := n.w
	switch e := effect.(type) {
	case replica.Admit:
		n.admits[e.Peer] = e.Admitted
	case replica.Save:
		if s := &e.State; s.Base != n.base {
			n.base, n.tip = s.Base, s.Base
			if s.Whole { // it takes over in mid-resync
				w.holdings[s.Base] = w.holdings[s.Floor]
			}
		}
	case replica.Append:
		at, h := replica.Position{Epoch: e.Record.Header.Epoch, Sequence: e.Record.Header.Sequence}, w.holdings[n.tip]
		n.tip = at
		if e.From != (replica.Stream{}) {
			return
		}
		if op := e.Record.Sums; len(op) > 0 && n.writing[uint64(op[0])].conn != nil {
			h = w.ordered(n.writing[uint64(op[0])], at, h)
		}
		w.holdings[at] = h
	}
}

// ordered checks a write that follows h in a log, and returns the holding that it belongs to.
func (w *world) ordered(write guestWrite, at replica.Position, h *holding) *holding {
	c := write.conn
	if c.evictedIn != 0 && at.Epoch >= c.evictedIn {
		w.violate("client %s writes %v after it was evicted", c, at)
	}
	if c.lostIn == at.Epoch {
		w.violate("client %s writes %v after it was refused", c, at)
	}
	if c.newest.Before(at) {
		c.newest = at
	}
	if h != nil && h.conn == c {
		return h
	}
	for former := h; former != nil; former = former.before {
		if former.conn == c {
			w.violate("client %s writes %v after its successor %s", c, at, h.conn)
		}
	}
	if h != nil && h.conn.closed == forever && !h.conn.released && !h.conn.excluded && h.conn.at.life == h.conn.life {
		w.tally.Displaced++
		if h.conn.opened > w.troubled {
			w.violate("client %s writes %v, although %s is alive and its node within reach", c, at, h.conn)
		}
	}
	// The time in transit does not count: no protocol can call back a write that is on the wire.
	if left := max(c.closed, c.taken); !c.acked && left != forever && w.now-left-(write.arrived-write.sent) > departure {
		w.violate("client %s writes %v, although it left %v ago", c, at, w.now-c.closed)
	}
	w.staysOut(c, at, h)
	w.tally.Holders++
	w.note("client %s holds the right to write from %v", c, at)
	return &holding{c, h, w.now}
}

// answersFairly checks a primary's refusal.
func (n *node) answersFairly(c *connection, err error) {
	w := n.w
	switch {
	case errors.Is(err, replica.ErrOccupied) && c.lostIn != n.tip.Epoch:
		w.tally.Refused++
		c.excluded, c.lostIn = true, n.tip.Epoch
		holder := w.connections[n.member.Status().Writer]
		if holder == nil || holder.closed < c.contended {
			w.violate("client %s is refused because of %s, which was dead before", c, holder)
		}
		if waited := w.now - c.contended; holder.arrived < c.contended && waited < patience*97/100 { // a clock may run 2 % fast
			w.violate("client %s is refused after %v because of %s, which has stopped writing", c, waited, holder)
		}
	case errors.Is(err, replica.ErrBarred):
		w.tally.Barred++
		c.excluded = true
	case errors.Is(err, replica.ErrRevoked) && !c.excluded && c.opened > w.troubled:
		w.violate("client %s has lost the right to write for no reason", c)
	case errors.Is(err, replica.ErrFenced) && c.evictedIn != 0 && n.tip.Epoch >= c.evictedIn:
		w.violate("client %s is disconnected after it was evicted, and would write on a new connection", c)
	}
}

// evicted checks an eviction that a primary reports as complete.
func (w *world) evicted(c *connection, s *replica.Status) {
	w.tally.Evicted++
	w.note("client %s is evicted in epoch %d", c, s.Epoch)
	if (replica.Position{Epoch: s.Epoch, Sequence: s.Commit}).Before(c.newest) {
		w.violate("client %s is evicted while its write %v has yet to land", c, c.newest)
	}
	if c.evictedIn == 0 {
		c.evictedIn = s.Epoch
		w.evictions = append(w.evictions, eviction{c, replica.Position{Epoch: s.Epoch, Sequence: s.Commit}})
	}
}

// eviction is one that was complete at a record.
type eviction struct {
	conn *connection
	at   replica.Position
}

// keepsEvictions checks that a whole copy, which may become the primary, knows of the evictions before its newest record.
func (n *node) keepsEvictions() {
	for _, e := range n.w.evictions {
		if s := n.store; !s.last.Before(e.at) && !slices.Contains(s.state.Revoked, e.conn.token) {
			n.w.violate("%s is whole at %v, and does not know that client %s was evicted by %v", n.name, s.last, e.conn, e.at)
		}
	}
}

// watchTrouble keeps track of when some node was last out of another's reach. Only then may a live holder be replaced.
func (w *world) watchTrouble() {
	listed := w.listed()
	unreachable := func(n *node) bool {
		return n.member == nil || n.thaw > w.now || slices.ContainsFunc(listed, func(o *node) bool {
			return o != n && (!w.link(n.index, o.index).up || !n.admits[o.name])
		})
	}
	removed := func(g *guest) bool { return g.conn != nil && !slices.Contains(listed, g.conn.at) }
	if slices.ContainsFunc(listed, unreachable) || slices.ContainsFunc(w.guests, removed) {
		w.troubled = w.now + 100*time.Millisecond
	}
	if len(w.guests) > 0 {
		w.after(beat, w.watchTrouble)
	}
}
