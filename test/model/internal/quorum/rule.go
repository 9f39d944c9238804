package quorum

// This file is the rule: what a member makes of a signal, which side is a quorum, and the steps of a proposer.

// merge takes a later list, and within one version the higher ballot and the later proposal.
func (w *world) merge(m *member, theirs signal) {
	switch {
	case theirs.version < m.version:
		return
	case theirs.version > m.version:
		m.signal, m.ballot = theirs, 0
		return
	case theirs.promised > m.promised:
		m.promised, m.ballot = theirs.promised, 0
	}
	if theirs.accepted > m.accepted {
		m.accepted, m.next = theirs.accepted, theirs.next
	}
}

// merged returns the members whose present signal tells a member nothing new, as after their answer. It is one of them itself.
func (w *world) merged(s *state, at uint8) (them set) {
	m := &s.members[at]
	for i := range s.running.all() {
		o := &s.members[i]
		if o.version < m.version || o.version == m.version && o.promised <= m.promised && o.accepted <= m.accepted {
			them |= only(i)
		}
	}
	return them
}

// majority reports whether a side has most of a list's seats, or half with the first.
func (l list) majority(side set) bool {
	lead := 2*(side&l.seats).size() - l.seats.size()
	return lead > 0 || lead == 0 && side&l.first != 0
}

func (w *world) carries(side set, l list) bool {
	switch w.mutation {
	case eitherHalfWins:
		l.first = l.seats
	case neitherHalfWins:
		l.first = 0
	}
	return l.majority(side)
}

// founds reports whether a side may go on without carrying a list. At best, it knows of every exit, and each address without a process
// refuses connections. So it must outnumber just the running members that it lacks, which are silent seeds.
func (w *world) founds(s *state, side set, l list) bool {
	silent := s.running &^ side
	return (silent&l.seats == 0 || w.mutation == foundingIgnoresVoters) &&
		(side.size() > silent.size() || w.mutation == foundingIgnoresSeeds)
}

// suffices reports whether the member at an address may go on with a side, as far as one list is concerned.
func (w *world) suffices(s *state, at uint8, side set, l list) bool {
	return w.carries(side, l) || w.founding && w.founds(s, side, l) && !w.beyondLimit(s, at, side)
}

// beyondLimit reports whether founding would be the case that no rule without disks can make safe: the side has most of the seed addresses,
// and a member that runs elsewhere has a list of which it knows nothing.
func (w *world) beyondLimit(s *state, at uint8, side set) bool {
	m, silent := &s.members[at], s.running&^side
	if 2*silent.size() >= int(w.addresses) || w.mutation == noLimitOfFounding {
		return false
	}
	for i := range silent.all() {
		o := &s.members[i]
		if o.version > m.version+1 || o.version > m.version && o.voters != m.next {
			return true
		}
	}
	return false
}

// quorate reports whether grants from a side give a lease to the member at an address.
func (w *world) quorate(s *state, at uint8, side set) bool {
	m := &s.members[at]
	if w.views && !m.voters.seats.has(at) && m.voters.seats&s.running&^side != 0 && w.mutation != newcomerNeedsMajority {
		return false
	}
	return side.size() >= quorum && w.suffices(s, at, side, m.voters) &&
		(m.accepted == 0 || w.mutation == leaseIgnoresProposal || w.suffices(s, at, side, m.next))
}

// granters returns the members that can grant a ping without telling the asker anything new, and the asker.
func (w *world) granters(s *state, at uint8) set {
	side := w.merged(s, at)
	if w.mutation == grantBeforeMerge {
		side = s.running
	}
	if w.views {
		for i := range (side &^ only(at)).all() {
			if !s.members[at].listed.has(i) || !s.members[i].listed.has(at) {
				side &^= only(i)
			}
		}
	}
	return side
}

// backers returns the members whose signal counts for a proposer's present step: as a promise, or as a vote once it has proposed.
func (w *world) backers(s *state, at uint8) (them set) {
	m := &s.members[at]
	for i := range w.merged(s, at).all() {
		o := &s.members[i]
		backs := o.promised == m.ballot
		if m.accepted == m.ballot {
			backs = o.accepted == m.ballot && backs
		}
		if o.version == m.version && backs && (!w.views || i == at || m.listed.has(i)) {
			them |= only(i)
		}
	}
	if w.mutation == voteBreaksPromise && m.accepted == m.ballot {
		for i := range s.running.all() {
			if o := &s.members[i]; o.version == m.version && o.accepted == m.ballot {
				them |= only(i)
			}
		}
	}
	return them
}

func (m *member) pick(ballot uint8) { m.ballot, m.promised = ballot, ballot }

// bound reports whether a proposer must repeat an earlier proposal, which may have passed.
func (w *world) bound(m *member) bool {
	return m.accepted != 0 && w.mutation != proposerIgnoresProposal
}

func (m *member) propose(l list) { m.accepted, m.next = m.ballot, l }

func (m *member) install() { m.signal, m.ballot = signal{version: m.version + 1, voters: m.next}, 0 }
