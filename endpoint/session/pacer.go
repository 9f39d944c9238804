package session

// This file: senders that are ahead of the wire. The peer's window is large, so that it bounds memory over long ways; a sender that
// may always fill it writes megabytes that nobody needs yet, into memory that no cache holds. So whoever can wait is told when there is
// enough for the writer to do. It is advice: such a message has been taken like any other.

// maxUnwritten is how many bytes of small messages one channel has to write before senders may rest, and maxLargeUnsent how many of large
// ones may be under way. A quarter and half of that are left when they go on: a writer never waits for them to wake up.
const (
	maxUnwritten   = 1 << 20
	maxLargeUnsent = 16 << 20
)

// Ahead tells whether whoever has just sent to the target may rest until there is Room.
func (s *Session) Ahead(target *Name) bool {
	i := int(s.send.buckets[target.bucket].channel)
	backlog := i < len(s.send.channels) && s.sched.Home() != nil && s.send.channels[i].unwritten > maxUnwritten
	if s.send.afloat <= maxLargeUnsent && !backlog {
		return false
	}
	s.send.resting = true
	return true
}

// caughtUp wakes those who rest, once the wire has caught up with them.
func (s *Session) caughtUp(c *channel) {
	if s.send.resting && s.send.afloat <= maxLargeUnsent/2 && (c == nil || c.unwritten <= maxUnwritten/4) {
		s.send.resting = false
		s.effect(Effect{Kind: Room})
	}
}
