package main

import (
	"time"

	"railyard/examples/replicator/internal/replica"
)

// storeInFormat1 lets the clients write for a while, stops all members, and leaves on their disks only what format 1 stores. A member may
// lag by then, or be in the middle of a resync. The members start again one by one.
func (w *world) storeInFormat1() {
	const inFlight = 2 * time.Second // until every command and roster has arrived
	w.run(w.now+500*time.Millisecond+w.upTo(time.Second), nil)
	if w.chance(0.5) {
		w.crashOne(w.any())
		w.run(w.now+w.upTo(1500*time.Millisecond), nil)
	}
	members := w.listed()
	for _, n := range members {
		if n.member != nil {
			n.crash(w.level == replica.LevelC && w.chance(0.5))
		}
		n.gone = true
	}
	w.run(w.now+inFlight, nil)
	w.note("all disks are in format 1")
	w.roster.Identity = replica.Identity{}
	for _, n := range members {
		n.store.disk.revertToFormat1()
		n.store.content, n.heard.Identity, n.gone = n.store.disk.clone(), replica.Identity{}, false
		w.tally.Migrated++
		w.after(w.upTo(time.Second), n.start)
	}
}

func (c *content) revertToFormat1() {
	s := c.state
	c.state = replica.State{Promised: s.Promised, Whole: s.Whole, Base: s.Base, History: s.History, Fill: s.Fill, Filled: s.Filled,
		Floor: s.Floor, Writer: s.Writer,
		Rebuilt: s.Rebuilt} // format 1 skipped no holes in a resync, so its index had what this one lacks
	c.wasWhole = false
}
