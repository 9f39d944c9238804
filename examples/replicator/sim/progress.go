package main

import (
	"slices"
	"time"

	"railyard/examples/replicator/internal/replica"
)

// majorityServes stops as many members as a majority can do without, in whatever state the faults have left them, and expects service.
func (w *world) majorityServes() {
	var stopped []*node
	for range 4 * w.members {
		if n := w.any(); !n.gone && (!n.trusted() || w.working() > w.roster.Quorum()) {
			if n.member != nil {
				n.crash(false)
			}
			n.gone, stopped = true, append(stopped, n)
		}
	}
	w.note("only a majority is left")
	for _, n := range w.nodes {
		n.start()
	}
	c := newClient(w, len(w.clients))
	served := false
	for end := w.now + 10*time.Second; !served && w.now < end; {
		served = c.try(func() *operation { return c.write(firstBlock, 1) }) == nil &&
			c.try(func() *operation { return c.read(firstBlock, 1) }) == nil
	}
	switch {
	case served:
		w.tally.Served++
	case w.working() < w.roster.Quorum(): // a change of the roster was in flight, or the volume was only just being created
	case w.stranded():
		w.tally.Stranded++
		w.note("stranded: %+v\n%s", w.roster, w.standing())
	default:
		w.violate("a majority runs with its disks, and does not serve: %+v\n%s", w.roster, w.standing())
	}
	for _, n := range stopped {
		n.gone = false
		n.start()
	}
}

// working counts the members that have their disks and are not gone.
func (w *world) working() (count int) {
	for _, n := range w.listed() {
		if n.trusted() && slices.Contains(w.roster.Members, n.name) {
			count++
		}
	}
	return count
}

// usable reports whether the node's image can be served. In mid-resync it cannot if it began empty, if version 1 began the resync, or
// at level A, where it may mix flushed writes out of order.
func (n *node) usable() bool {
	return n.trusted() && (n.store.state.Whole || n.store.wasWhole && n.w.level != replica.LevelA)
}

// stranded reports whether no majority has a usable image, and none that is in sync reaches as far as what may have been acknowledged.
func (w *world) stranded() bool {
	var needed replica.Position
	var offers []replica.Position
	usable := 0
	for _, name := range w.roster.Members {
		n := w.nodes[w.index(name)]
		at := n.store.last
		if !n.store.state.Whole {
			at = n.store.state.Floor
		}
		if n.usable() {
			usable++
		}
		switch {
		case !n.trusted() || !w.roster.Has(name):
		case n.usable():
			offers = append(offers, at)
		case needed.Before(at):
			needed = at
		}
	}
	return usable < w.roster.Quorum() && !slices.ContainsFunc(offers, func(at replica.Position) bool { return !at.Before(needed) })
}

// try runs one operation at the primary, for a second at most.
func (c *client) try(begin func() *operation) error {
	w := c.w
	c.target = max(0, w.index(w.roster.Primary))
	o := begin()
	if !w.run(w.now+time.Second, func() bool { return o.over }) {
		return replica.ErrDeposed
	}
	return o.err
}

// removeGone takes the nodes that are lost for good out of the roster.
func (w *world) removeGone() {
	for end := w.now + settled; ; {
		w.run(w.now+time.Second, nil)
		at := slices.IndexFunc(w.listed(), func(n *node) bool { return n.gone })
		if at < 0 {
			return
		}
		if w.now > end {
			w.violate("a lost member cannot be removed: %+v\n%s", w.roster, w.standing())
		}
		w.command(replica.Reconfigure{Remove: w.listed()[at].name})
	}
}

// survive empties the disks of a majority. Nothing may be served until one survivor is forced, and then everything is back.
func (w *world) survive() {
	nodes := w.listed()
	if len(nodes) < 3 {
		return
	}
	first, _ := replica.Found(w.roster.Members)
	for i, n := range nodes {
		n.crash(false)
		if i < w.roster.Quorum() {
			n.forget()
			n.store = newStore(w.created)
		}
	}
	for _, n := range nodes {
		n.start()
	}
	w.run(w.now+2*time.Second, nil)
	for _, n := range nodes {
		s := n.member.Status()
		if s.Open || !slices.ContainsFunc(s.Waiting, func(x replica.Wait) bool { return x.Code == replica.WaitMajority }) {
			w.violate("%s does not wait for a majority: %+v", n.name, s)
		}
	}
	for _, n := range w.nodes {
		if n.member != nil {
			n.crash(false)
		}
	}
	w.run(w.now+time.Second, nil) // the old consensus is gone, with all that was in flight
	w.tally.Forced++
	survivor := nodes[len(nodes)-1]
	survivor.store.state, w.roster = survivor.store.state.Survive(survivor.settings(), survivor.store.last, first.Members)
	for _, n := range nodes {
		n.heard, n.stood, n.forgot = first, 0, 0
		n.start()
	}
	w.settle("after a forced recovery")
	w.readBack()
}
