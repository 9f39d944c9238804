package quorum

// broken names the promise that does not hold in a state.
func (w *world) broken(s *state) string {
	switch {
	case s.forked:
		return "a version has two lists"
	case w.twoSides(s):
		return "two sides hold a lease"
	case w.views:
		return w.apart(s)
	}
	for side := range s.running.subsets() {
		if side.size() >= quorum {
			if what := w.progress(s, side); what != "" {
				return what
			}
		}
	}
	return ""
}

// twoSides tries every partition, and reports whether the grants within each of its sides make a lease.
func (w *world) twoSides(s *state) bool {
	if s.running.size() < 2*quorum {
		return false
	}
	var granters [most]set
	for at := range s.running.all() {
		granters[at] = w.granters(s, at)
	}
	leased := func(side set) bool {
		for at := range side.all() {
			if w.quorate(s, at, side&granters[at]) {
				return true
			}
		}
		return false
	}
	for side := range (s.running & (s.running - 1)).subsets() {
		if other := s.running &^ side; side.size() >= quorum && other.size() >= quorum && leased(side) && leased(other) {
			return true
		}
	}
	return false
}

// apart tells how the views fail to hold up one of two lease holders. Each must reach the other. An exit takes a granter's view with it,
// and then one must still reach the other, unless a lease has outlived all of its voters.
func (w *world) apart(s *state) string {
	if s.holders.size() < 2 {
		return ""
	}
	reaching := 0
	for at := range s.holders.all() {
		m := &s.members[at]
		if s.orphans.has(at) && m.voters.seats&s.running == 0 && w.mutation != noLimitOfViews {
			return ""
		}
		if s.reach(at)&s.holders == s.holders || 1+m.listed.size() < quorum { // such a view starts no grain
			reaching++
		}
	}
	switch {
	case reaching == 0:
		return "neither of two lease holders reaches the other through views"
	case reaching == 1 && s.orphans == 0:
		return "a lease holder does not reach another through views"
	}
	return ""
}

// progress cuts off a side, and lets it go on without further trouble. If it carries the newest list and proposal that it knows, each of
// its members must get a lease, and one proposer must make it the voters with two ballots.
func (w *world) progress(from *state, side set) string {
	var newest signal
	for at := range side.all() {
		if m := &from.members[at]; m.version > newest.version || m.version == newest.version && m.accepted >= newest.accepted {
			newest = m.signal
		}
	}
	if !newest.voters.majority(side) || newest.accepted != 0 && !newest.next.majority(side) {
		return ""
	}
	s, senior := *from, (side & newest.voters.seats).lowest()
	s.running = side
	m := &s.members[senior]
	exchange := func() {
		for at := range side.all() {
			w.merge(m, s.members[at].signal)
		}
		for at := range side.all() {
			w.merge(&s.members[at], m.signal)
		}
	}
	for round := 0; ; round++ {
		exchange()
		for at := range side.all() {
			if !w.quorate(&s, at, w.granters(&s, at)) {
				return "a connected majority gets no lease"
			}
		}
		if m.voters.seats == side && m.accepted == 0 {
			return ""
		}
		m.pick(m.promised + 1)
		if exchange(); round == 2 || !w.carries(w.backers(&s, senior), m.voters) {
			return "a connected majority does not become the voters"
		}
		if w.bound(m) {
			m.propose(m.next)
		} else {
			m.propose(list{side, only(senior)})
		}
		if exchange(); w.carries(w.backers(&s, senior), m.voters) {
			m.install()
		}
	}
}
