package quorum

import "railyard/test/model/explore"

// This file has the settings with views. They watch two leases, which overlap: all that follows the first happens within one lease time.

func (w *world) viewer(s *state, at uint8, out emit) {
	m := &s.members[at]
	granters := w.granters(s, at)
	for other := range (s.running &^ only(at)).all() {
		t := *s
		switch {
		case !m.listed.has(other):
			t.members[at].listed |= only(other)
			out(explore.Do("%d lists %d", at, other), t)
		case s.spent.removals < w.removals && w.mayRemove(s, at, other):
			t.spent.removals++
			t.members[at].listed &^= only(other)
			out(explore.Do("%d removes %d", at, other), t)
		}
	}
	if s.holders.has(at) || s.holders.size() == 2 {
		return
	}
	for others := range (granters &^ only(at)).subsets() {
		if w.quorate(s, at, others|only(at)) {
			t := *s
			t.holders |= only(at)
			t.members[at].granted = others
			w.hear(&t, at, others)
			for granter := range others.all() {
				w.hear(&t, granter, only(at))
			}
			out(explore.Do("%d gets a lease from "+others.String(), at), t)
		}
	}
}

// mayRemove reports whether a member may take another for failed, and that is no voter any more.
func (w *world) mayRemove(s *state, at, other uint8) bool {
	return (!s.members[at].voters.seats.has(other) || w.mutation == removalBeforeDrop) && w.failed(s, at).has(other)
}

// failed returns the members that another may take for failed: they are silent there, and it has a quorum without them.
func (w *world) failed(s *state, at uint8) (them set) {
	m, granters := &s.members[at], w.granters(s, at)
	for other := range (m.listed &^ m.heard).all() {
		if w.quorate(s, at, granters&^only(other)) {
			them |= only(other)
		}
	}
	return them
}

// hear notes that some members are not silent at another, which so cannot remove them while the watched leases last.
func (w *world) hear(s *state, at uint8, from set) {
	if s.holders != 0 && s.spent.removals < w.removals && w.mutation != removalWithinLease {
		s.members[at].heard |= from &^ only(at)
	}
}

// newcomers returns the members that a proposer may append: they hold a lease, and they and all remaining voters answer it.
func (w *world) newcomers(s *state, at uint8) (them set) {
	m, granters := &s.members[at], w.granters(s, at)
	if m.voters.seats&m.listed&^w.failed(s, at)&^granters != 0 {
		return 0
	}
	for i := range (granters &^ m.voters.seats).all() {
		if w.quorate(s, i, w.granters(s, i)) {
			them |= only(i)
		}
	}
	return them
}

// reach returns those that a member lists, those that they list, and so on.
func (s *state) reach(at uint8) set {
	reached := only(at)
	for before := set(0); reached != before; {
		before = reached
		for i := range before.all() {
			reached |= s.members[i].listed
		}
	}
	return reached
}
