package quorum

import "railyard/test/model/explore"

// This file has what the network, the processes and the proposers may do next.

type emit = func(explore.Action, state)

func (w *world) next(s *state, out emit) {
	w.network(s, out)
	w.lives(s, out)
	for at := range s.running.all() {
		w.proposer(s, at, out)
		if w.views {
			w.viewer(s, at, out)
		}
	}
}

// network delivers any member's signal to any other. One that is lost, or that a partition stops, is a step not taken.
func (w *world) network(s *state, out emit) {
	for from := range s.running.all() {
		for to := range s.running.all() {
			m := s.members[to]
			if w.merge(&m, s.members[from].signal); m != s.members[to] {
				t := *s
				t.members[to] = m
				out(explore.Do("%d hears from %d", to, from), t)
			}
		}
		if s.spent.delays < w.delays && s.delayed == (signal{}) && s.members[from].promised+s.members[from].version > 0 {
			t := *s
			t.spent.delays++
			t.delayed = s.members[from].signal
			out(explore.Do("a signal of %d is delayed", from), t)
		}
		if s.delayed != (signal{}) {
			t := *s
			t.delayed = signal{}
			w.merge(&t.members[from], s.delayed)
			out(explore.Do("%d gets the delayed signal", from), t)
		}
	}
}

func (w *world) lives(s *state, out emit) {
	for at := range w.addresses {
		switch {
		case s.running.has(at) && s.spent.exits < w.exits && !s.holders.has(at):
			t := *s
			t.spent.exits++
			t.exit(at)
			out(explore.Do("%d exits", at), t)
		case !s.used.has(at):
			t := *s
			t.running |= only(at)
			t.used |= only(at)
			out(explore.Do("%d starts", at), t)
		case !s.running.has(at) && !s.used.has(at+former) && s.spent.restarts < w.restarts:
			t := *s
			t.spent.restarts++
			t.running |= only(at)
			t.used |= only(at + former)
			if w.mutation != restartKeepsSeat {
				t.rename(func(of set) set { return of&^only(at) | of&only(at)<<former })
			}
			out(explore.Do("%d restarts", at), t)
		}
	}
}

// exit ends a process. A version that no running member has reached is forgotten with it.
func (s *state) exit(at uint8) {
	s.members[at] = member{}
	s.running &^= only(at)
	newest := s.delayed.version
	for i := range s.members {
		m := &s.members[i]
		newest = max(newest, m.version)
		m.listed, m.heard = m.listed&^only(at), m.heard&^only(at)
		if m.granted.has(at) {
			s.orphans |= only(uint8(i))
			m.granted = 0
		}
	}
	clear(s.decided[newest+1:])
}

func (w *world) proposer(s *state, at uint8, out emit) {
	m := &s.members[at]
	if m.version < w.last && s.spent.ballots < w.ballots && m.ballot == 0 && (!w.views || w.quorate(s, at, w.granters(s, at))) {
		for ballot := m.promised + 1; ballot <= w.rivals; ballot++ {
			if s.drawn[m.version]&(1<<ballot) == 0 {
				t := *s
				t.spent.ballots++
				t.drawn[m.version] |= 1 << ballot
				t.members[at].pick(ballot)
				out(explore.Do("%d picks ballot %d for version %d", at, ballot, m.version+1), t)
			}
		}
	}
	if m.ballot == 0 || !w.suffices(s, at, w.backers(s, at), m.voters) {
		return
	}
	t := *s
	switch {
	case m.accepted == m.ballot:
		decided := &t.decided[m.version+1]
		t.forked = t.forked || decided.seats != 0 && *decided != m.next
		*decided = m.next
		t.members[at].install()
		w.hear(&t, at, w.backers(s, at))
		out(explore.Do("%d installs version %d", at, m.version+1), t)
	case w.bound(m):
		t.members[at].propose(m.next)
		out(explore.Do("%d repeats the earlier proposal", at), t)
	default:
		w.proposals(s, at, func(l list) {
			t.members[at].propose(l)
			out(explore.Do("%d proposes the voters "+l.String(), at), t)
		})
	}
}

// proposals yields the lists that a proposer may want. Without views it may have removed anybody, and any member may be a newcomer.
func (w *world) proposals(s *state, at uint8, yield func(list)) {
	m := &s.members[at]
	kept := m.voters.seats & only(at)
	optional := (m.voters.seats | s.running) &^ kept
	if w.views {
		kept = m.voters.seats & (m.listed | only(at)) &^ w.failed(s, at)
		optional = w.newcomers(s, at) | m.voters.seats&(w.failed(s, at)|^s.running)
	}
	for chosen := range optional.subsets() {
		seats := kept | chosen
		if seats == m.voters.seats || seats&^m.voters.seats != 0 && seats&^s.running != 0 {
			continue
		}
		firsts := seats & m.voters.first
		if firsts == 0 {
			firsts = seats & m.voters.seats
		}
		if firsts == 0 {
			firsts = seats
		}
		for first := range firsts.all() {
			yield(list{seats, only(first)})
		}
	}
}
