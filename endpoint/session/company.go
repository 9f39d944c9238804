package session

// This file: small operations that wait for company. Whoever begins many and then waits for them writes all by one call, at that moment. A
// writer that is woken for the first of them takes a thread of its own, and often the processor on which the peer would work.
//
// It is good only where somebody does wait. So operations are held back only where the last ones were waited for, and never for longer than
// Config.AckDelay.
//
// Invariant: while small operations are held back, which is while nobody has the write token, gatherAt says until when.

// mostCompany bounds how many came together the last time where the next are held back. Of more, some are better written while others are
// begun.
const mostCompany = 300

// gathers tells whether a small operation that has just been queued is held back.
func (g *Generation) gathers() bool {
	if g.token || !g.waitedFor || g.crowd <= 1 || g.crowd > mostCompany {
		return false
	}
	if g.gatherAt == 0 {
		g.gatherAt = g.s.now + g.s.cfg.AckDelay
		g.s.due = true
	}
	g.s.gathering = true
	return true
}

// Await says that somebody waits for an operation, and begins nothing else meanwhile: what is held back goes out.
func (s *Session) Await(o *Op) {
	if o.Kind != Put || o.done || !o.small() {
		return
	}
	g := s.carrying(o)
	if g == nil {
		return
	}
	g.waitedFor = true
	if g.small.len() > 0 {
		s.wakeAs(g, g.small.len() > 1 && g.brief()) // one by itself: where many wait for one each, the next is there when a writer comes
	}
}

// noCompany lets go what is held back: something is to wait for it.
func (s *Session) noCompany() {
	for _, l := range s.lanes {
		if l != nil && l.current != nil && l.current.gatherAt != 0 {
			s.wake(l.current)
		}
	}
}

// gathered lets go what nobody has waited for in time.
func (g *Generation) gathered() {
	g.gatherAt, g.waitedFor = 0, false
	if g.small.len() > 0 {
		g.s.wake(g)
	}
}
