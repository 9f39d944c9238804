package main

import (
	"time"

	"railyard/examples/replicator/internal/replica"
)

// propose brings a node's command to the consensus: late, sometimes twice, sometimes never.
func (w *world) propose(n *node, c replica.Command) {
	if n.flags.wrong != nil || !w.calm && (w.chance(0.1) || n.deaf > w.now) {
		return
	}
	w.after(w.upTo(60*time.Millisecond), func() { w.decide(c) })
	if !w.calm && w.chance(0.1) {
		w.after(w.upTo(time.Second), func() { w.decide(c) })
	}
}

func (w *world) decide(c replica.Command) {
	next, err := w.roster.Apply(c)
	if err != nil {
		return
	}
	if c.Primary != "" {
		w.tally.Epochs++
	} else if c.Change != nil {
		w.tally.Added += uint64(max(0, len(next.Members)-len(w.roster.Members)))
		w.tally.Removed += uint64(max(0, len(w.roster.Members)-len(next.Members)))
		w.tally.Grown += next.Size/extent - w.extents
		w.extents = next.Size / extent
	} else if len(next.InSync) < len(w.roster.InSync) {
		w.tally.Dropped++
	}
	w.roster = next
	w.covers(&next)
	w.note("roster: epoch %d, version %d, primary %s, in sync %v of %v, joining %v",
		next.Epoch, next.Version, next.Primary, next.InSync, next.Members, next.Joining)
	for _, n := range w.nodes {
		w.inform(n, next)
	}
	if c.Primary != "" && !w.calm && w.chance(w.haunt) {
		n := w.nodes[w.index(c.Primary)]
		w.after(w.upTo(300*time.Millisecond), func() { w.strike(n) })
	}
}

// inform brings a roster to a node that runs.
func (w *world) inform(n *node, r replica.Roster) {
	w.after(max(0, n.deaf-w.now)+w.upTo(100*time.Millisecond), func() {
		switch {
		case n.member == nil || n.flags.wrong != nil:
		case n.suffers(hung): // Raft cannot store the entry
			n.soon(beat, func(n *node) { w.inform(n, r) })
		case n.deaf > w.now || len(n.store.state.Identity.Forks) < len(r.Identity.Forks):
			w.inform(n, r)
		case !n.heard.Newer(&r):
			n.heard = r
			n.awake(func(n *node) { n.step(replica.Agreed{Roster: r}) })
		}
	})
}

// nominate looks after a primary: one that is away, as far as the consensus knows, is replaced.
func (w *world) nominate() {
	w.after(100*time.Millisecond, func() {
		i := w.index(w.roster.Primary)
		if i < 0 || w.nodes[i].member == nil || w.nodes[i].flags.wrong != nil ||
			max(w.nodes[i].thaw, w.nodes[i].deaf) > w.now+100*time.Millisecond || w.nodes[i].member.Status().SteppedAside {
			w.elect()
		}
		w.nominate()
	})
}

func (w *world) elect() {
	n := w.listed()[w.rnd.IntN(len(w.roster.Members))]
	if n.member != nil && !n.member.Status().SteppedAside {
		w.propose(n, replica.Command{Epoch: w.roster.Epoch, Primary: n.name})
	}
}
