package session

import "time"

// This file has the hooks that let the session's owner apply its own backpressure without disturbing the order of flushes and fences.

// Ticket keeps a message's place before later flushes and fences while the owner queues the message. The zero value is no ticket.
type Ticket struct {
	wave  uint64
	valid bool
}

// TakeTicket returns a ticket, which a successful Send (Message.Ticket) or DropTicket must use exactly once.
func (s *Session) TakeTicket() Ticket { return Ticket{wave: s.waves.join(), valid: true} }

// DropTicket gives up a ticket whose message will not be sent.
func (s *Session) DropTicket(t Ticket) {
	if t.valid {
		s.ops.leaveWave(t.wave, 1)
	}
}

// Gate lets the owner delay a put until the target of its notification has credit (Message.Gate). The session calls it from inside its own
// methods, so it must not start, send or end anything.
type Gate interface {
	// Admit is called once, when the put would begin. If it returns false, the put waits for Session.Resume.
	Admit(o *Op) bool
	// Done is called when the put has ended, admitted or not. It returns true to ask for a Room effect.
	Done() bool
}

// passGate reports whether the operation may begin. Only the first call asks its Gate, so the second one, from Resume, passes.
func (o *Op) passGate() bool {
	m := o.Notify
	if m == nil || m.Gate == nil || m.gateAsked {
		return true
	}
	m.gateAsked = true
	return m.Gate.Admit(o)
}

// Resume begins a put that its Gate has delayed, or fails it with err.
func (s *Session) Resume(now time.Duration, o *Op, err error) {
	s.now = now
	switch {
	case o.stopped():
	case err != nil:
		s.ops.finish(o, err)
	default:
		s.ops.activate(o)
	}
}
