package main

import (
	"bytes"
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// scenario plays, on a healthy volume of three, one of the sequences of faults that are too long to come about by chance.
func (w *world) scenario() {
	p := w.nodes[w.index(w.roster.Primary)]
	others := slices.DeleteFunc(w.listed(), func(n *node) bool { return n == p })
	if len(others) != 2 || w.level != replica.LevelC {
		return
	}
	w.setScratch(1)
	list := []func(p, a, b *node){w.forgottenPromise, w.missedTrim, w.discardedTrim, w.lastGoodCopy, w.salvageAfterPowerLoss,
		w.replacedAsNew, w.emptyCopyLeads}
	list[w.rnd.IntN(len(list))](p, others[0], others[1])
	w.settle("after a scenario")
	w.readBack()
}

func (w *world) pause(d time.Duration) { w.run(w.now+d, nil) }

// setScratch writes the first extent, or trims it for 0.
func (w *world) setScratch(value byte) {
	w.ops++
	write := replica.Write{Op: w.ops, Length: extent, Zero: value == 0}
	if !write.Zero {
		write.Data = bytes.Repeat([]byte{value}, extent)
	}
	w.command(write)
	w.pause(100 * time.Millisecond)
}

func (w *world) separate(a, b *node, d time.Duration) {
	w.link(a.index, b.index).until = w.now + d
	w.cutLink(a.index, b.index)
}

// empty stops a node and replaces its disk.
func (n *node) empty() {
	n.crash(false)
	n.forget()
	n.store = newStore(n.w.created)
}

// forgottenPromise: a promises a new epoch, loses its disk, and then reaches only the old primary.
func (w *world) forgottenPromise(p, a, b *node) {
	p.deaf = w.now + 3*time.Second
	w.separate(p, b, 3*time.Second)
	w.separate(p, a, time.Second)
	w.pause(time.Second - time.Millisecond)
	w.separate(a, b, 2*time.Second)
	a.empty()
	a.start()
	w.pause(2 * time.Second)
}

// missedTrim: b misses a trim, and is resynced by a, whose own resync has skipped the hole.
func (w *world) missedTrim(_, a, b *node) {
	b.crash(false)
	w.setScratch(0)
	a.empty()
	a.start()
	w.pause(time.Second)
	w.command(replica.Handover{To: a.name})
	w.pause(time.Second)
	b.start()
}

// discardedTrim: the resync of a skips a hole, and the trim that made it dies with the primary.
func (w *world) discardedTrim(p, a, b *node) {
	a.empty()
	w.pause(time.Second)
	w.separate(p, b, 2*time.Second)
	w.setScratch(0)
	a.start()
	w.run(w.now+time.Second, func() bool { return a.store.state.Fill.Below > 0 })
	p.crash(false)
	w.pause(2 * time.Second)
	p.start()
}

// lastGoodCopy: a sector rots at p while b is away. The damage reaches a by a resync, and a then resyncs b, which has the only good copy.
func (w *world) lastGoodCopy(p, a, b *node) {
	b.crash(false)
	w.serves(time.Second) // so that b cannot catch up from the log of a
	p.rot(0, 0)
	a.empty()
	a.start()
	w.pause(2 * time.Second)
	w.command(replica.Handover{To: a.name})
	w.pause(time.Second)
	b.start()
	w.pause(2 * time.Second)
	if w.unrecoverable(0) {
		w.violate("a resync has overwritten the last good copy of a sector")
	}
}

// salvageAfterPowerLoss: p and a acknowledge a write and lose power. The end of a's log is lost without a trace, so only --salvage says
// that b and a are no majority.
func (w *world) salvageAfterPowerLoss(p, a, b *node) {
	b.crash(false)
	before := a.store.disk.clone()
	w.serves(time.Second)
	p.crash(true)
	a.crash(true)
	a.forget()
	a.store.disk, a.store.content, a.flags.lost = before, before.clone(), "salvaged"
	a.start()
	b.start()
	w.pause(time.Second)
	p.start()
}

// replacedAsNew: p and a acknowledge a write. The disk of a is replaced and started with --new, and b and a meet without p.
func (w *world) replacedAsNew(p, a, b *node) {
	b.crash(false)
	w.serves(time.Second)
	p.crash(false)
	a.empty()
	a.flags.fresh = true
	a.start()
	b.start()
	w.pause(time.Second)
	p.start()
}

// emptyCopyLeads: p dies while it resyncs the empty disk of a, which is elected before b returns.
func (w *world) emptyCopyLeads(p, a, b *node) {
	b.crash(false)
	a.empty()
	a.start()
	w.run(w.now+time.Second, func() bool { return a.store.state.Filled })
	p.crash(false)
	w.pause(time.Second)
	b.start()
	w.pause(time.Second)
	p.start()
}
