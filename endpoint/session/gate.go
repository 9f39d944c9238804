package session

import (
	"slices"
	"time"
)

// Ticket keeps a message's place before later flushes and fences while the session's owner queues the message. The zero value is no ticket.
type Ticket struct {
	wave  uint64
	valid bool
}

// TakeTicket returns a ticket, which a successful Send (Message.Ticket) or DropTicket must use exactly once.
func (s *Session) TakeTicket() Ticket { return Ticket{wave: s.waves.join(), valid: true} }

// DropTicket gives up a ticket whose message will not be sent.
func (s *Session) DropTicket(t Ticket) {
	if t.valid {
		s.left(t.wave, 1)
	}
}

// Gate lets the session's owner delay a put for the sake of its notification (Message.Gate). The session calls it from inside its own
// methods, so it must not start, send or end anything.
type Gate interface {
	// Admit is called once, when the put would begin. If it returns false, the put waits for Session.Resume.
	Admit(o *Op) bool
	// Done is called when the put has ended, admitted or not. It returns true to ask for a Room effect.
	Done() bool
}

// gated reports whether the operation has to wait for Resume.
func (o *Op) gated() bool {
	m := o.Notify
	if m == nil || m.Gate == nil || m.asked {
		return false
	}
	m.asked = true
	return !m.Gate.Admit(o)
}

// Resume begins a put that its Gate has delayed, or fails it with err.
func (s *Session) Resume(now time.Duration, o *Op, err error) {
	s.now = now
	switch {
	case o.ended:
	case err != nil:
		s.finish(o, err)
	default:
		s.begin(o)
	}
}

// leaveQueues takes an operation that has ended out of the queues in which it may wait to begin.
func (s *Session) leaveQueues(o *Op) {
	m := o.Notify
	if m != nil && m.Gate != nil && m.Gate.Done() {
		s.effect(Effect{Kind: Room})
	}
	if o.held && (m == nil || !m.asked) {
		s.origin.held.cut(slices.Index(s.origin.held.all(), o))
	}
}
