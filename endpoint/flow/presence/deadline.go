package presence

import (
	"math"
	"time"

	"railyard/wire"
)

// The two deadlines that are not times. Both compare with times as their names suggest.
const (
	// AtOnce means that the wait is over.
	AtOnce time.Duration = 0
	// Never means that only an event can end the wait. The waiter asks again when the peer's state changes.
	Never time.Duration = math.MaxInt64
)

const (
	// silentRecheck is how long a sender waits for a new attempt at a silent host that is away.
	silentRecheck = 250 * time.Millisecond
	// LastCallWait is how long a shutdown waits for the answer to its last call while nothing else arrives, beyond the round trip.
	LastCallWait = 500 * time.Millisecond
)

// Limits are the node's settings.
type Limits struct {
	// Outage is how long an absent peer is waited for.
	Outage time.Duration
	// Refusal is how long a peer must refuse connections to count as exited. A proxy that restarts refuses them too, for a moment.
	Refusal time.Duration
	// Handshake is how long a peer that answers again may take to open a session.
	Handshake time.Duration
	// EndOnRefusal gives a peer up as soon as it refuses connections.
	EndOnRefusal bool
}

// Kind is a kind of waiter.
type Kind uint8

const (
	// Send is a sender without a deadline, whose message has no credit or no place in the waitlist.
	Send Kind = iota
	// Reply is Send for the answer to a call or future. It cannot outwait a restart, because its caller ends with the process.
	Reply
	// Call is a call, a future or Connect. It also stands for the messages that the node keeps while it searches for the peer.
	Call
	// FailFast is a Call whose caller has another node to try.
	FailFast
	// Shutdown is this node's shutdown, with work of its own for the peer.
	Shutdown
	// LastCall is this node's shutdown, while the peer has yet to say whether it has transfers in flight.
	LastCall
	// Transfers is this node's shutdown, while the peer's gets are in flight, or its puts await their outcome.
	Transfers
	// Watch is the session itself, and with it every watch. The rail set ends a session that is silent for Limits.Outage.
	Watch
)

// Wait describes one waiter.
type Wait struct {
	Kind Kind
	// SearchAt is when the search began that the waiter depends on. It matters only without a session.
	SearchAt time.Duration
	// Since is the time from which evidence counts. For Send and Reply it is when the waitlist filled, and for LastCall and Transfers
	// that of the latest progress. For the other kinds, only an attempt that began at or after it can end the search early.
	Since time.Duration
	// Process is set if only that process will do, as for a put to its memory.
	Process wire.NodeID
}

// Deadline returns when a waiter gives up on a peer, unless an event comes first.
func (l Limits) Deadline(p Peer, w Wait) time.Duration {
	if p.hasSession {
		return l.inSession(p, w)
	}
	p.resume(l, w.SearchAt)
	if w.Kind == Send || w.Kind == Reply {
		return l.forSender(p, w)
	}
	return l.forSearch(p, w)
}

// inSession is Deadline for a peer that has a session. Every wait ends with that.
func (l Limits) inSession(p Peer, w Wait) time.Duration {
	refusing := p.State == Refusing
	silent := refusing || p.State == Silent || p.State == Declining
	switch k := w.Kind; {
	case k == Watch && p.State == Left:
		return AtOnce
	case k == Watch && refusing && l.EndOnRefusal:
		return AtOnce
	case k == FailFast && (refusing || p.leaving || p.State == Declining):
		return AtOnce
	case k == Call && p.blocked: // the peer's drain may be waiting for this call to end
		return AtOnce
	case (k == Reply || k == Shutdown) && refusing:
		return p.checkedAt + l.Refusal
	case (k == LastCall || k == Transfers) && silent: // the work is the peer's, and it learns of the failure itself
		return AtOnce
	case k == LastCall:
		return w.Since + LastCallWait
	case k == Transfers:
		return w.Since + l.Outage
	}
	return Never
}

// forSender is Deadline for a sender whose message does not fit the waitlist of a peer without a session.
func (l Limits) forSender(p Peer, w Wait) time.Duration {
	rechecked := p.askedAt >= w.Since
	switch {
	case p.State == Unknown: // the first attempt is in progress
		return Never
	case w.Kind == Reply && p.saidGoodbye:
		return AtOnce
	case !rechecked && p.State != Silent && p.State != Up: // the host is there, so the attempt takes a round trip
		return Never
	}
	deadline := p.awayAt(l)
	if w.Kind == Reply && p.State == Refusing {
		deadline = min(deadline, p.failsFor(l.Refusal))
	}
	if !rechecked {
		deadline = max(deadline, w.Since+silentRecheck)
	}
	return max(deadline, p.handshakeEnds(l))
}

// forSearch is Deadline for a search for a peer without a session.
func (l Limits) forSearch(p Peer, w Wait) time.Duration {
	refused := p.State == Refusing || p.State == Leaving
	switch k := w.Kind; {
	case p.askedAt < w.Since:
	case refused && (k == FailFast || k == Shutdown || l.EndOnRefusal):
		return AtOnce
	case k == FailFast && p.State == Declining:
		return AtOnce
	case p.SaidGoodbye(w.Process):
		return AtOnce
	case k == Shutdown && (p.saidGoodbye || p.removedAt != 0):
		return AtOnce
	case k == Shutdown:
		return p.failsFor(l.Outage)
	}
	return max(w.SearchAt+l.Outage, p.failsFor(l.Outage), p.handshakeEnds(l))
}
