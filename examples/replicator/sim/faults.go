package main

import (
	"time"

	"railyard/examples/replicator/internal/replica"
)

// begin starts everybody, the clients' work, and what breaks.
func (w *world) begin() {
	for _, n := range w.nodes {
		n.start()
	}
	w.nominate()
	for _, c := range w.clients {
		c.start()
	}
	if w.format1 {
		w.storeInFormat1()
	}
	w.startGuests()
	w.every(w.crash, func() { w.crashOne(w.any()) })
	w.every(w.freeze, func() { w.freezeOne(w.any()) })
	w.every(w.isolate, func() { w.isolateOne(w.any()) })
	w.every(w.cut, func() {
		if list := w.listed(); len(list) > 1 {
			order := w.rnd.Perm(len(list))
			w.tally.Cuts++
			w.cutLink(list[order[0]].index, list[order[1]].index)
		}
	})
	w.every(w.options.elect, w.elect)
	w.every(w.wipe, w.loseDisk)
	w.every(w.wipe/4, w.backUp)
	w.every(w.mistake, w.mistakeFlags)
	w.every(w.options.rot, w.rotOne)
	w.every(w.options.diskFault, w.failDisk)
	w.every(w.admin, w.administer)
	w.every(500*time.Millisecond, w.scribble)
	w.every(w.withdraw, func() { w.clients[w.rnd.IntN(len(w.clients))].withdraw() })
}

func (w *world) any() *node {
	if i := w.index(w.roster.Primary); i >= 0 && w.chance(0.4) {
		return w.nodes[i]
	}
	list := w.listed()
	return list[w.rnd.IntN(len(list))]
}

// strike does something to a node.
func (w *world) strike(n *node) {
	if w.calm {
		return
	}
	switch w.rnd.IntN(4) {
	case 0:
		w.crashOne(n)
	case 1:
		w.freezeOne(n)
	default:
		w.isolateOne(n)
	}
}

func (w *world) freezeOne(n *node) {
	if n.member == nil {
		return
	}
	w.tally.Freezes++
	n.thaw = max(n.thaw, w.now+w.upTo(800*time.Millisecond))
	w.note("%s stops until %v", n.name, n.thaw)
}

// isolateOne takes a node away from the consensus, and often from the others too, one after the other. Clients are still at it.
func (w *world) isolateOne(n *node) {
	w.tally.Isolated++
	n.deaf = max(n.deaf, w.now+w.upTo(2*time.Second))
	w.note("%s hears nothing of the consensus until %v", n.name, n.deaf)
	if w.chance(0.3) {
		return
	}
	var wait time.Duration
	for _, i := range w.rnd.Perm(len(w.nodes)) {
		if i == n.index || w.nodes[i].spare {
			continue
		}
		w.after(wait, func() {
			w.link(n.index, i).until = n.deaf
			w.cutLink(n.index, i)
		})
		wait += w.upTo(400 * time.Millisecond)
	}
}

func (w *world) crashOne(n *node) {
	if n.member == nil {
		return
	}
	n.crash(w.level == replica.LevelC && w.chance(0.7)) // a lower level does not outlive a loss of power
	w.after(w.upTo(time.Second), n.start)
}
