package main

import (
	"time"

	"railyard/examples/replicator/internal/replica"
)

// What users are promised, at the guests' speed.
const (
	cleanup      = 12 * time.Second / speedup // the source of a migration may keep its connection for this long
	conflictTime = 3 * time.Second / speedup  // until a newcomer is refused beside a holder that writes
	guestTimeout = 30 * time.Second / speedup
	departure    = time.Second / speedup * 103 / 100 // after it has left, a newcomer writes nothing; a clock may run 2 % slow
)

// succession has a newcomer write beside the only guest, on a healthy volume. The holder leaves, dies, stays idle or writes again, and the
// primary may change meanwhile. The newcomer must get the right answer in time.
func (w *world) succession(holder *guest) {
	newcomer := w.arrive(holder)
	w.tally.Successions++
	c, gap := newcomer.conn, time.Duration(w.rnd.Int64N(int64(cleanup)))
	held, limit, writes := holder.conn, guestTimeout, true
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
	if writes && held.quit {
		w.barsNobody("a client has left")
	}
	if !writes { // a write that was in flight at the refusal must not land when the holder leaves
		w.ops++
		c.send(w.ops)
		holder.resting = forever
		holder.disconnect(true)
		w.pause(200 * time.Millisecond)
	}
}

// arrive returns a second guest whose first write has just begun beside the idle holder.
func (w *world) arrive(holder *guest) *guest {
	w.settleGuest(holder)
	newcomer := w.newGuest()
	newcomer.run()
	if !w.run(w.now+time.Second, func() bool { return newcomer.conn != nil && newcomer.conn.op != 0 }) {
		w.violate("a second client cannot connect\n%s", w.standing())
	}
	return newcomer
}

// departure has a newcomer die while it waits, unnoticed by its node. Then the holder reconnects, or its node pauses. The newcomer must
// write nothing, and the holder must be able to go on.
func (w *world) departure(holder *guest) {
	newcomer := w.arrive(holder)
	w.tally.Departures++
	gone, held := newcomer.conn, holder.conn
	w.pause(time.Duration(w.rnd.Int64N(int64(cleanup / 2))))
	newcomer.resting = forever
	newcomer.disconnect(false)
	w.guests = w.guests[:1]
	w.pause(2*departure + time.Duration(w.rnd.Int64N(int64(cleanup/4))))
	if w.chance(0.3) {
		w.command(replica.Handover{})
	}
	if w.chance(0.5) {
		w.note("the holder's node restarts its connection")
		holder.disconnect(true)
	} else {
		w.note("the holder's node pauses")
		held.at.thaw = w.now + time.Second
	}
	w.pause(time.Second)
	holder.resting, holder.acked = 0, 0
	if !w.run(w.now+conflictTime+time.Second, func() bool { return holder.acked > 0 }) || held.local.Barred() {
		w.violate("client %s cannot go on after %s has left\n%s", held, gone, w.standing())
	}
	if gone.newest != (replica.Position{}) {
		w.violate("client %s has left, and has written %v", gone, gone.newest)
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
	w.admitAll()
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
