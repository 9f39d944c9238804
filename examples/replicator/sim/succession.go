package main

import (
	"time"

	"railyard/examples/replicator/replica"
)

// What users are promised, at the guests' speed.
const (
	cleanup      = 12 * time.Second / speedup // the source of a migration may keep its connection for this long
	conflictTime = 3 * time.Second / speedup  // until a newcomer is refused beside a holder that writes
	guestTimeout = 30 * time.Second / speedup
)

// succession has a newcomer write beside the only guest, on a healthy volume. The holder leaves, dies, stays idle or writes again, and the
// primary may change meanwhile. The newcomer must get the right answer in time.
func (w *world) succession(holder *guest) {
	w.settleGuest(holder)
	newcomer := &guest{w: w}
	w.guests = append(w.guests, newcomer)
	newcomer.run()
	if !w.run(w.now+time.Second, func() bool { return newcomer.conn != nil && newcomer.conn.op != 0 }) {
		w.violate("a second client cannot connect\n%s", w.standing())
	}
	w.tally.Successions++
	c, gap := newcomer.conn, time.Duration(w.rnd.Int64N(int64(cleanup)))
	limit, writes := guestTimeout, true
	switch w.rnd.IntN(4) {
	case 0:
		w.note("the holder leaves after %v", gap)
		w.after(gap, func() { holder.disconnect(true) })
		limit = gap + conflictTime
	case 1:
		w.note("the holder's host dies after %v", gap)
		w.after(gap, func() { holder.disconnect(false) })
	case 2:
		w.note("the holder writes again after %v", gap)
		holder.resting = w.now + gap
		limit, writes = gap+conflictTime, false
	default:
		w.note("the holder stays idle")
		writes = false
	}
	answered := func() bool { return newcomer.acked > 0 || c.local.Barred() }
	if w.chance(0.5) {
		limit = guestTimeout
		w.repeatHandover(answered)
	}
	if !w.run(c.contended+limit, answered) {
		w.violate("client %s has no answer after %v\n%s", c, limit, w.standing())
	}
	if wrote := newcomer.acked > 0; wrote != writes {
		w.violate("client %s may write: %v, but has written: %v", c, writes, wrote)
	}
	if !writes { // a write that was in flight at the refusal must not land when the holder leaves
		w.ops++
		c.send(w.ops)
		holder.resting = forever
		holder.disconnect(true)
		w.pause(200 * time.Millisecond)
	}
}

// settleGuest makes the only guest the idle holder of a volume whose nodes all run and hear each other.
func (w *world) settleGuest(g *guest) {
	g.resting = forever
	if !w.run(w.now+settled, func() bool { return w.healthy() && w.troubled < w.now }) {
		w.violate("not in sync after the guests' faults\n%s", w.standing())
	}
	g.disconnect(true)
	g.resting, g.acked = 0, 0
	if !w.run(w.now+guestTimeout, func() bool { return g.acked > 0 }) {
		w.violate("the only client cannot write\n%s", w.standing())
	}
	g.resting = forever
	w.pause(100 * time.Millisecond)
}

// repeatHandover moves the primary twice within each patience, until done returns true.
func (w *world) repeatHandover(done func() bool) {
	w.after(patience/2, func() {
		if !done() {
			w.command(replica.Handover{})
			w.repeatHandover(done)
		}
	})
}
