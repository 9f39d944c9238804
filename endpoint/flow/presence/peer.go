package presence

import (
	"time"

	"railyard/wire"
)

// State is the latest evidence of a peer.
type State uint8

const (
	// Unknown means that no attempt has ended since this node began to look.
	Unknown State = iota
	// Up means that the peer responds. Without a session, it has answered an attempt, and the handshake has yet to succeed.
	Up
	// Silent means that no rail hears the peer, or that the latest attempt got no answer.
	Silent
	// Leaving means that the peer's process is shutting down, and has yet to exit.
	Leaving
	// Left means that the peer has said goodbye.
	Left
	// Refusing means that nothing listens at any of the peer's addresses.
	Refusing
	// Declining means that a process listens, but opens no session. It may be starting, or have other TLS settings.
	Declining
)

// Peer is what this node knows of a peer. The zero value is one that it has never looked for.
//
// Invariant: failing <= stalled.
type Peer struct {
	State State

	hasSession, leaving, blocked bool // see Session
	lookedFor                    bool // the node follows it, so its state outlasts a pause between searches

	// failing is for how long this node has looked for the peer since its last sign of life, and stalled since its last progress. Both
	// count up to checkedAt. In a session, checkedAt is when the silence began.
	failing, stalled time.Duration
	checkedAt        time.Duration
	askedAt          time.Duration // when the latest failed attempt began
	answeredAt       time.Duration // the first answer in this absence, or 0
	removedAt        time.Duration // when the cluster removed the member, or 0
	saidGoodbye      bool          // the absence began with a goodbye
	process          wire.NodeID   // the latest that has said goodbye, unless the peer has connected since
}

// maxGap is the longest pause between two attempts of one search. A node that looks again within it has not stopped looking.
const maxGap = time.Second

// leavingValidity is how long the answer of a process that is shutting down holds for all callers.
const leavingValidity = 100 * time.Millisecond

// Outcome is how an attempt to find a peer has ended.
type Outcome uint8

const (
	// Unanswered covers every failure that has no other name.
	Unanswered Outcome = iota
	// Refused means that nothing listens at any of the node's addresses.
	Refused
	// Declined means that a connection was accepted, and led to no node that would open a session.
	Declined
	// StillLeaving means that the process that has said goodbye has yet to exit.
	StillLeaving
	// StillFlushing is StillLeaving from a process whose flush makes progress.
	StillFlushing
	// Answered means that a node has answered. A handshake follows.
	Answered
	// SearchExpired means that the whole search has reached its deadline.
	SearchExpired
)

// Attempt is one attempt of a search.
type Attempt struct {
	// SearchAt and BeganAt are the starts of the search and of the attempt.
	SearchAt, BeganAt time.Duration
	Outcome           Outcome
}

// Attempted records an attempt that has just ended.
func (p *Peer) Attempted(l Limits, now time.Duration, a Attempt) {
	p.resume(l, a.SearchAt)
	p.failing += now - p.checkedAt
	p.stalled += now - p.checkedAt
	p.checkedAt = now
	switch a.Outcome {
	case Unanswered:
		p.failed(Silent, a)
	case Refused:
		p.failed(Refusing, a)
	case Declined:
		p.failed(Declining, a)
	case StillFlushing:
		p.stalled = 0
		fallthrough
	case StillLeaving:
		p.failed(Leaving, a)
		p.failing = 0
		p.saidGoodbye = true
	case Answered:
		p.State = Up
		if p.answeredAt == 0 { // a node that answers but never admits this one must not hold its senders again and again
			p.answeredAt = now
		}
	case SearchExpired:
		if p.State == Unknown {
			p.State = Silent
		}
	}
}

func (p *Peer) failed(s State, a Attempt) {
	p.State = s
	p.askedAt = max(p.askedAt, a.BeganAt)
}

// resume accounts for the pause before a search, in which the peer may have come back, and even gone again.
func (p *Peer) resume(l Limits, searchAt time.Duration) {
	if searchAt-p.removedAt > l.Outage {
		p.removedAt = 0
	}
	switch pause := searchAt - p.checkedAt; {
	case pause > l.Outage:
		*p = Peer{checkedAt: searchAt, removedAt: p.removedAt, process: p.process}
	case pause > maxGap, pause > 0 && p.State == Unknown:
		if !p.lookedFor {
			p.State = Unknown
		}
		p.checkedAt = searchAt
	}
}

// Ending is how a session has ended.
type Ending struct {
	// Last is the session's view of the peer at its end.
	Last Peer
	// Expired is set if the peer had been silent for Limits.Outage.
	Expired bool
	Process wire.NodeID
}

// Ended records the end of a session that was up, or whose peer has left.
func (p *Peer) Ended(l Limits, now time.Duration, e Ending) {
	*p = Peer{checkedAt: now, removedAt: p.removedAt}
	switch {
	case e.Last.State == Left:
		p.State = Left
		p.saidGoodbye = true
		p.process = e.Process
	case e.Expired:
		p.State = Silent
		p.failing = l.Outage
		p.stalled = l.Outage
	}
}

// Connected ends the absence. A search that has yet to notice the session gets more time.
func (p *Peer) Connected(now time.Duration) { *p = Peer{checkedAt: now} }

// Removed records that the cluster has removed the member.
func (p *Peer) Removed(now time.Duration) { p.removedAt = now }

// SaidGoodbye reports whether that process has said goodbye, and the peer has not connected since. The process has usually exited, but a
// node also says goodbye to a member that its cluster has removed.
func (p Peer) SaidGoodbye(process wire.NodeID) bool {
	return process != wire.NodeID{} && process == p.process
}

// JustAnswered reports whether a process that is shutting down has said so a moment ago, so that another attempt would learn nothing.
func (p Peer) JustAnswered(now time.Duration) bool {
	return p.State == Leaving && now < p.checkedAt+leavingValidity
}

// Restarting reports whether the peer has shut down so recently that its absence is no fault.
func (p Peer) Restarting(l Limits, now time.Duration) bool {
	return p.saidGoodbye && now < p.failsFor(l.Outage)
}

// Expected reports whether this node has failed to reach the peer, and that is not away yet. An actor that waits for it is not stuck.
func (p Peer) Expected(l Limits, now time.Duration) bool {
	return p.State != Unknown && now < p.awayAt(l)
}

// awayAt returns from when the peer is away. A process that is still shutting down keeps its successor from starting, so it gets more
// time. If it makes no progress, it may be waiting for this node.
func (p Peer) awayAt(l Limits) time.Duration {
	return min(p.failsFor(l.Outage), p.checkedAt+2*l.Outage-p.stalled)
}

// failsFor returns when this node will have failed to reach the peer for that long, if it goes on looking.
func (p Peer) failsFor(limit time.Duration) time.Duration { return p.checkedAt + limit - p.failing }

// handshakeEnds returns until when a peer that has answered may take to open a session.
func (p Peer) handshakeEnds(l Limits) time.Duration {
	if p.answeredAt == 0 {
		return AtOnce
	}
	return p.answeredAt + l.Handshake
}
