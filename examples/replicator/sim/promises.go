package main

import (
	"bytes"
	"slices"

	"railyard/examples/replicator/internal/replica"
)

// keeps looks whether an effect keeps what its member has promised.
func (n *node) keeps(effect replica.Effect) {
	switch e := effect.(type) {
	case replica.Send:
		switch msg := e.Message.(type) {
		case replica.Stand:
			if msg.Epoch > n.leasedIn && n.clock() < n.leased && !n.w.released[n.leasedIn] {
				n.w.violate("%s promises epoch %d while a lease of epoch %d runs", n.name, msg.Epoch, n.leasedIn)
			}
			n.stood = max(n.stood, msg.Epoch)
		case replica.Release:
			n.w.released[msg.Epoch] = true
		case replica.Ask: // a primary that has crashed before its own promise was durable begins the same epoch again
			delete(n.w.released, msg.Epoch)
		case replica.Welcome:
			n.serves(msg.Epoch)
		case replica.Pong:
			n.counts(msg.Epoch)
			n.leasedIn, n.leased = msg.Epoch, n.clock()+lease
		}
	case replica.Append:
		if e.From != (replica.Stream{}) {
			n.counts(e.From.Epoch)
		}
	case replica.Fill:
		n.serves(e.From.Epoch)
	case replica.ReadImage:
		if epoch := n.store.last.Epoch; n.w.released[epoch] {
			n.w.violate("%s reads in epoch %d, whose lease is released", n.name, epoch)
		}
	case replica.Put:
		has := n.copies[replica.Stream{Peer: e.To, Epoch: e.Item.Epoch, Number: e.Item.Stream}]
		if e.Item.Kind == replica.FillItem && e.Item.At.Before(has) {
			n.w.violate("%s copies extent %d as of %v with %v in it", n.name, e.Item.Extent, e.Item.At, has)
		}
	}
}

// serves has a node that takes part in an epoch.
func (n *node) serves(epoch uint64) {
	if epoch < n.stood {
		n.w.violate("%s has promised epoch %d, and takes part in %d", n.name, n.stood, epoch)
	}
}

// counts has a node whose part in an epoch can make a quorum. That must not go against a promise that it has lost with its disk.
func (n *node) counts(epoch uint64) {
	n.serves(epoch)
	if epoch < n.forgot {
		n.w.violate("%s had promised epoch %d on a lost disk, and takes part in %d", n.name, n.forgot, epoch)
	}
}

// acknowledges looks whether a write that is answered is where its level says. Whoever has been made primary meanwhile may be giving
// some of it another place.
func (n *node) acknowledges(o *operation, err error) {
	w := n.w
	if err != nil || !o.write {
		return
	}
	if w.acked.Before(o.record) {
		w.acked = o.record
	}
	if w.roster.Epoch > o.record.Epoch {
		return
	}
	have, need := 0, w.roster.Quorum()
	for _, name := range w.roster.Members {
		x := w.nodes[w.index(name)]
		there := &x.store.disk
		if w.level == replica.LevelB && !o.hard {
			there = &x.store.content
		}
		if w.level == replica.LevelA && x != n {
			continue
		}
		if there.has(o.record) || x.wiped {
			have++
		}
	}
	if w.level == replica.LevelA {
		need = 1
	}
	if have < need {
		w.violate("%s acknowledges %v, which %d have: %d should", n.name, o.record, have, need)
	}
}

// seals checks a node that takes over in mid-resync.
func (n *node) seals(epoch uint64) {
	w, floor := n.w, n.store.state.Floor
	w.tally.Sealed++
	w.note("%s takes over in mid-resync, from %v", n.name, floor)
	if !n.usable() || w.acked.Epoch < epoch && floor.Before(w.acked) {
		w.violate("%s takes over with an image that may lack acknowledged writes", n.name)
	}
}

// sameBytes checks that whole copies at one record are identical, but for damage.
func (n *node) sameBytes() {
	s := n.store
	first, ok := n.w.images[s.last]
	if !ok {
		n.w.images[s.last] = content{image: bytes.Clone(s.image), bad: slices.Clone(s.bad)}
	}
	if bytes.Equal(first.image, s.image) {
		return
	}
	for at := uint64(0); at < uint64(min(len(first.image), len(s.image))); at += sector {
		_, there := first.damagedIn(at, sector)
		_, here := s.damagedIn(at, sector)
		if !here && !there && !bytes.Equal(first.image[at:at+sector], s.image[at:at+sector]) {
			n.w.violate("%s is whole at %v, and differs from another copy at %d", n.name, s.last, at)
		}
	}
}

// covers looks whether so many of a roster's in-sync set know of the newest acknowledged record that no primary can come without it.
func (w *world) covers(r *replica.Roster) {
	if w.level != replica.LevelC {
		return
	}
	have := 0
	for _, n := range w.nodes {
		disk := &n.store.disk
		filling := !disk.state.Whole && (!disk.state.Filled || !disk.state.Floor.Before(w.acked)) // and who is empty asks for all others
		if r.Has(n.name) && (disk.has(w.acked) || filling || n.wiped) {
			have++
		}
	}
	if w.acked != (replica.Position{}) && have < r.Quorum() {
		w.violate("%v is acknowledged, and %d of %v know it", w.acked, have, r.InSync)
	}
}
