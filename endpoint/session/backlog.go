package session

// This file: senders that are ahead of the wire. The peer's window is large, so that it bounds memory over long ways; a sender that
// may always fill it writes megabytes that nobody needs yet, into memory that no cache holds. So whoever can wait is told when there is
// enough for the writer to do. It is advice: such a message has been taken like any other.

// enoughUnwritten is how many bytes of small messages one lane has to write before senders may rest, and enoughAfloat how many of large
// ones may be under way. A quarter and half of that are left when they go on: a writer never waits for them to wake up.
const (
	enoughUnwritten = 1 << 20
	enoughAfloat    = 16 << 20
)

// Ahead tells whether whoever has just sent to the target may rest until there is Room.
func (s *Session) Ahead(target *Name) bool {
	g := s.send.buckets[target.bucket].gen
	if s.send.afloat <= enoughAfloat && (g == nil || !g.Usable() || g.queue.unwritten <= enoughUnwritten) {
		return false
	}
	s.send.resting = true
	return true
}

// caughtUp wakes those who rest, once the wire has caught up with them.
func (s *Session) caughtUp(g *Generation) {
	if s.send.resting && s.send.afloat <= enoughAfloat/2 && (g == nil || g.queue.unwritten <= enoughUnwritten/4) {
		s.send.resting = false
		s.effect(Effect{Kind: Room})
	}
}
