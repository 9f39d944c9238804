package main

import (
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// fewOperations is how many operations of upkeep a client's write may wait for.
const fewOperations = 4

// queues counts the comparisons that wait for a node's disk, and checks that no record gets in line behind many of them.
func (n *node) queues(effect replica.Effect) {
	switch e := effect.(type) {
	case replica.Check:
		n.store.checks++
		n.store.compared = append(n.store.compared, e.Extent)
	case replica.Inspect:
		n.inspections++
	case replica.Append:
		if n.store.checks > fewOperations {
			n.w.violate("record %d waits for %d comparisons at %s", e.Record.Header.Sequence, n.store.checks, n.name)
		}
	}
}

// upkeepScenario verifies a volume that is full of data, while a client writes.
func (w *world) upkeepScenario() {
	c := newClient(w, len(w.clients))
	for b := uint64(firstBlock); b < w.extents*extent/block; b += extent / block {
		c.insist(func() *operation { return c.write(b, 1) })
	}
	w.settle("before upkeep")
	p := w.nodes[w.index(w.roster.Primary)]
	if w.chance(0.5) {
		w.verifyOnSlowReplicas(c, p)
	} else {
		w.trimDuringVerify(c, p)
	}
	w.settle("after upkeep")
	w.readBack()
}

// verifyOnSlowReplicas has the primary read much faster than the replicas. The verification has to end although the writes do not.
// It must compare every extent, also the one that is written all the time, and find no difference.
func (w *world) verifyOnSlowReplicas(c *client, p *node) {
	for _, n := range w.listed() {
		n.store.compared = nil
		if n != p {
			n.afflict(slow, forever)
		}
	}
	differed := w.tally.Repaired
	hot := w.extents*extent/block - 1 // its comparison comes last, so that writes can overtake it
	p.step(replica.Verify{})
	for end := w.now + settled; p.member.Status().Verifying; w.pause(beat) {
		if len(c.open) < inFlight {
			c.write(hot, 1)
		}
		if w.now > end {
			w.violate("a verification does not end on a busy volume: %s", w.standing())
		}
	}
	w.repairDisks()
	if w.tally.Repaired > differed {
		w.violate("a verification finds %d differences between equal copies", w.tally.Repaired-differed)
	}
	for _, x := range p.member.Status().Peers {
		compared := w.nodes[w.index(x.Name)].store.compared
		for e := uint64(scratch); x.Verified && e < w.extents; e++ {
			if !slices.Contains(compared, e) {
				w.violate("%s counts as verified, but has not compared extent %d", x.Name, e)
			}
		}
	}
}

// trimDuringVerify trims what all streams are reading. Their reads overlap in time, so the trim never finds a moment without one.
func (w *world) trimDuringVerify(c *client, p *node) {
	p.step(replica.Verify{})
	start := p.inspections
	w.run(w.now+time.Second, func() bool { return p.inspections > start })
	w.ops++
	w.command(replica.Write{Op: w.ops, Length: scratch * extent, Zero: true})
	o := c.trim(firstBlock, w.extents*extent/block-firstBlock)
	before, waited := p.inspections, 0
	w.run(w.now+time.Second, func() bool {
		if o.record == (replica.Position{}) {
			waited = p.inspections - before
		}
		return o.over
	})
	if o.at == p && waited > fewOperations {
		w.violate("a trim waits for %d reads of a verification", waited)
	}
}
