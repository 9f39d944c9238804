package presence

import (
	"sync/atomic"
	"time"
)

// Event is something that a peer has said in a session. Each holds until the session ends.
type Event uint32

const (
	// Announced means that the peer has begun to shut down, and asks for no more requests.
	Announced Event = 1 << iota
	// Marked means that the peer was shutting down already when the session opened. Its announcement follows.
	Marked
	// Blocked means that the peer's drain waits for a request of its own, which may have led to a call from this node.
	Blocked
	// Closing means that the peer has made its last call. It has finished its own work, and asks for nothing new at all.
	Closing
	// TurnedAway means that the peer has refused a rail or a probe, because it is shutting down.
	TurnedAway
	// Goodbye means that the peer has ended the session.
	Goodbye
	// InSetup means that the peer holds messages back until its application is ready.
	InSetup
	// SetUp means that it has stopped doing so.
	SetUp

	leavingEvents = Announced | Marked | Closing | TurnedAway
)

// Session collects what one session has seen of its peer. The zero value is a new session.
//
// Owner: the endpoint's lock guards Checked and Peer. The other methods need no lock.
type Session struct {
	events    atomic.Uint32
	checkedAt time.Duration // of the latest check
	found     Outcome       // by that check
}

// Note records an event, and reports whether it is new.
func (s *Session) Note(e Event) (first bool) { return Event(s.events.Or(uint32(e)))&e == 0 }

// Has reports whether any of the events has been noted.
func (s *Session) Has(e Event) bool { return Event(s.events.Load())&e != 0 }

// Leaving reports whether the peer is shutting down, so that requests belong to its next process.
func (s *Session) Leaving() bool { return s.Has(leavingEvents) }

// Starting reports whether the peer's application is not ready yet.
func (s *Session) Starting() bool { return s.Has(InSetup) && !s.Has(SetUp) }

// Checked records the outcome of an attempt to connect to a silent peer.
func (s *Session) Checked(now time.Duration, found Outcome) {
	s.checkedAt = now
	s.found = found
}

// Rails is what the session's rails show of the peer.
type Rails struct {
	// Silent is set if no rail that may carry data hears the peer, and SilentSince says since when.
	Silent      bool
	SilentSince time.Duration
}

// Peer returns the state of the peer.
func (s *Session) Peer(r Rails) Peer {
	p := Peer{State: Up, hasSession: true, leaving: s.Leaving(), blocked: s.Has(Blocked), checkedAt: r.SilentSince}
	checked := r.Silent && s.checkedAt >= r.SilentSince
	switch {
	case s.Has(Goodbye):
		p.State = Left
	case s.Has(TurnedAway) && r.Silent: // a rail that works would bring the goodbye, with the peer's final counts
		p.State = Left
	case checked && s.found == Refused:
		p.State = Refusing
	case checked && s.found == Declined:
		p.State = Declining
	case r.Silent:
		p.State = Silent
	case p.leaving:
		p.State = Leaving
	}
	return p
}
