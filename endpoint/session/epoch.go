package session

import (
	"bytes"
	"time"

	"railyard/wire"
)

// This file decides when a handshake may end the session with a node and start the next one (rules 7 and 8).

// Verdict is what the acceptor does with a Hello.
type Verdict uint8

// The verdicts. The last four refuse the Hello.
const (
	// Joins adds a connection to the existing session that the Hello names.
	Joins Verdict = iota + 1
	// Opens starts a session, because there is none with that node.
	Opens
	// Replaces ends the existing session, waits until all its generations are quiet, and then starts the new one.
	Replaces
	// Yields resolves two simultaneous first sessions in the peer's favor. Ours has applied nothing, and takes the identity of the peer's.
	Yields
	// Busy resolves two simultaneous first sessions in our favor.
	Busy
	// Alive means that the peer is still heard in the existing session.
	Alive
	// Stale means that the Hello may come from an incarnation older than the one in the existing session.
	Stale
	// Unknown means that the Hello names a session that does not exist here, or has ended.
	Unknown
)

// Standing is what the acceptor knows about the sender of a Hello that echoes its challenge.
type Standing struct {
	// These describe the session that the Hello names. Ours: it exists here. First: the Hello would open it. Ended: it has ended here,
	// although the peer may still be in it.
	Ours, First, Ended bool
	// There says that another session with that node exists here, and the rest describe that one. Agreed: the peer has completed a
	// handshake for it. Opener: we opened it. Said: our first Hello has been sent, so the peer may be accepting it. Lower: our address is
	// the lower of the two. Silent: see Session.Silent.
	There, Agreed, Opener, Said, Lower, Silent bool
	// Fresh says that we sent the echoed challenge after the existing session was agreed.
	Fresh bool
}

// Judge decides on a Hello. The echo proves only that its sender was running after the challenge was sent. If the existing session was
// agreed later than that, the sender may have died since.
func (s Standing) Judge() Verdict {
	switch {
	case s.Ours:
		return Joins
	case !s.First, s.Ended:
		return Unknown
	case !s.There:
		return Opens
	case !s.Agreed && s.Opener && s.Said && s.Lower:
		return Busy
	case !s.Agreed && s.Opener:
		return Yields
	case !s.Silent:
		return Alive
	case !s.Fresh:
		return Stale
	}
	return Replaces
}

// Greeting is what a dialer concludes from the incarnation in the acceptor's Challenge.
type Greeting uint8

// The greetings.
const (
	// Meant is the session's peer, or any node if the session has no peer yet.
	Meant Greeting = iota + 1
	// Stranger is another incarnation, while the session's peer is still heard. The dial has reached the wrong node.
	Stranger
	// Restarted is another incarnation, while the session's peer is silent. The session is over.
	Restarted
)

// Greet judges a Challenge from the incarnation said. If agreed is set, the session's peer is the incarnation known.
func (s *Session) Greet(agreed bool, known, said wire.NodeID) Greeting {
	switch {
	case !agreed || known == said:
		return Meant
	case !s.Silent():
		return Stranger
	}
	return Restarted
}

// Echoes reports whether the Hello answers this Challenge, and is not a delayed or replayed answer to an older one (rule 8).
func Echoes(c *wire.Challenge, h *wire.Hello) bool {
	return bytes.Equal(h.GetChallenge(), c.GetNonce())
}

// LateLook is the delay of a periodic check beyond which this process must have been suspended, and not just waiting for a CPU.
const LateLook = time.Second

// resumeGrace is how long a peer gets to be heard again after this process was suspended. Rails are redialed at least once per second.
const resumeGrace = 5 * time.Second

// Resumed returns the start to assume for an outage, with the given limit, in a process that has been suspended until now. It has read
// nothing meanwhile, so its peers get a few seconds. They do not get the whole limit again, which would delay noticing a dead one.
func Resumed(now, limit time.Duration) time.Duration { return now - max(limit-resumeGrace, 0) }

// Still reports whether the session is closed and none of its I/O or deliveries is in progress, so that it can apply nothing more.
// The next session with the same node must not begin before that (rule 8).
func (s *Session) Still() bool {
	if s.closed == nil || s.decodeQueues.running > 0 {
		return false
	}
	for g := range s.lanes.generations() {
		if !g.life.quiet() {
			return false
		}
	}
	return true
}
