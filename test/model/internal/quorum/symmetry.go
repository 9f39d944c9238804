package quorum

import (
	"cmp"
	"slices"
)

// sorted returns a state with its addresses in the order of their traits. No rule looks at an address, so both states have the same future.
func (w *world) sorted(s state) state {
	w.forget(&s)
	traits, order := w.traits(&s), [most]uint8{0, 1, 2, 3, 4}
	slices.SortStableFunc(order[:w.addresses], func(a, b uint8) int { return cmp.Compare(traits[a], traits[b]) })
	if slices.IsSorted(order[:]) {
		return s
	}
	return s.permuted(order)
}

// alike reports whether two states differ only in their addresses. sorted alone cannot tell, since traits may be equal.
func (w *world) alike(s, sorted state) bool {
	w.forget(&s)
	var try func(order [most]uint8, from uint8) bool
	try = func(order [most]uint8, from uint8) bool {
		for i := from; i < w.addresses; i++ {
			if order[from], order[i] = order[i], order[from]; try(order, from+1) {
				return true
			}
		}
		return from == w.addresses && s.permuted(order) == sorted
	}
	return try([most]uint8{0, 1, 2, 3, 4}, 0)
}

// permuted moves the member at order[i] to the address i.
func (s *state) permuted(order [most]uint8) state {
	var moved [1 << most]set
	t := *s
	for to, from := range order {
		t.members[to] = s.members[from]
		moved[only(from)] = only(uint8(to))
	}
	for of := 1; of < len(moved); of++ {
		moved[of] = moved[of&(of-1)] | moved[of&-of]
	}
	move := func(of set) set { return moved[uint8(of)] | moved[of>>former]<<former }
	t.rename(move)
	t.running, t.used, t.holders, t.orphans = move(s.running), move(s.used), move(s.holders), move(s.orphans)
	return t
}

// forget clears what no later step can read.
func (w *world) forget(s *state) {
	for i := range s.members {
		if s.spent.removals == w.removals {
			s.members[i].heard = 0
		}
		if s.spent.exits == w.exits {
			s.members[i].granted = 0
		}
	}
	if s.spent.ballots == w.ballots {
		clear(s.drawn[:])
	}
}

// traits returns a hash for each address of its member's state, and of the sets that contain it.
func (w *world) traits(s *state) (traits [most]uint64) {
	own := func(at uint8) uint64 {
		m := &s.members[at]
		return mix(uint64(m.version), uint64(m.promised), uint64(m.accepted), uint64(m.ballot), uint64(m.listed.size()),
			m.voters.seats.place(at), m.next.seats.place(at), s.running.place(at), s.used.place(at), s.holders.place(at))
	}
	for at := range w.addresses {
		m, holder := &s.members[at], own(at)
		traits[at] += mix(holder, s.delayed.voters.place(at), s.delayed.next.place(at), s.decided[1].place(at), s.decided[2].place(at))
		for of := range w.addresses {
			view := m.listed.place(of)<<8 | m.granted.place(of)<<10 | m.heard.place(of)<<12
			traits[of] += mix(holder, m.voters.place(of)<<4|m.next.place(of)|view)
		}
	}
	return traits
}

// place tells in two bits which of an address's processes are in a set.
func (s set) place(at uint8) uint64 { return uint64(s>>at&1 | s>>(at+former-1)&2) }

func (l list) place(at uint8) uint64 { return l.seats.place(at)<<2 | l.first.place(at) }

func mix(values ...uint64) (hash uint64) {
	for _, v := range values {
		hash = (hash + v + 1) * 0x9e3779b97f4a7c15
		hash ^= hash >> 29
	}
	return hash
}
