package endpoint

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/railset"
)

// This file is the whole protocol of the endpoint and node actors, besides rma's messages (rma/messages.go) and
// what rails report (rail/messages.go, rail/linkwatch.go).

// To the node actor.
type (
	// spawnEndpoint makes the actor of an endpoint; the answer, spawned, comes when e.pid is there.
	spawnEndpoint struct{ e *Endpoint }
	spawned       struct{}
	// revive restarts an endpoint actor that had a bug, now that its epoch is over.
	revive struct {
		noLetter
		child *actor.PID
	}
)

// To the endpoint actor, from the endpoint's methods. Those sent by submit are marked; the actor outlives them.
type (
	// handed is an operation that others are ordered by: begin it (submit).
	handed struct {
		ticket
		o *operation
	}
	// takeBack cancels an operation, abandon gives its outcome up (submit).
	takeBack struct {
		ticket
		o *operation
	}
	abandon struct {
		ticket
		o *operation
	}
	// accepted brings a connection whose handshake the peer has confirmed (submit).
	accepted struct {
		ticket
		event railset.Accepted
	}
)

// To the endpoint actor, as facts.
type (
	// railEvent carries an event for the rail set. If done is not nil, it is closed once the event is in force (Endpoint.askRails).
	railEvent struct {
		noLetter
		event railset.Event
		done  chan<- struct{}
	}
	// railTimer says that the rail set's deadline has come.
	railTimer struct{ noLetter }
	// railsChanged: a rail came, went, or fell silent.
	railsChanged struct{ noLetter }
	// peerLeft: the peer said goodbye. peerLeaves: it refuses a rail since it is about to.
	// peerRestarted: another incarnation answers, and the old one is silent.
	// sessionLost: the peer does not know our session any more.
	peerLeft      struct{ noLetter }
	peerLeaves    struct{ noLetter }
	peerRestarted struct{ noLetter }
	sessionLost   struct {
		noLetter
		id []byte
	}
	// finish: the endpoint has ended; stop when nothing submitted is on its way.
	finish struct{ noLetter }
)

// ticket is in every message that Endpoint.starting counts. Whoever serves it, or cleans up after a bug in that, takes it
// off the count; only the first does.
type ticket struct{ used atomic.Bool }

func (t *ticket) use() bool { return t.used.CompareAndSwap(false, true) }

// counted is a message with a ticket.
type counted interface{ use() bool }

// served takes a message off the count of those that the actor outlives.
func (e *Endpoint) served(m counted) {
	if m.use() {
		e.starting.Add(-1)
	}
}

// noLetter keeps facts that come too late, after their actor has ended, out of the dead letters' log.
type noLetter struct{}

// IgnoreDeadLetterLogging implements actor.IgnoreDeadLetterLogging.
func (noLetter) IgnoreDeadLetterLogging() {}
