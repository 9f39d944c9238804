package endpoint

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"railyard/internal/outbound"
	"railyard/internal/presence"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// This file handles peers that leave: it drops what the node knows of them, and ends the session of a removed cluster member.

// forget removes an endpoint that has ended from the routes, and lets its peer's addresses age out of the book.
func (m *Manager) forget(e *Endpoint) {
	m.lobby.lock().Unlink(e.outbox)
	m.lobby.unlock()
	if m.peer(e.address) == nil { // otherwise the next session has begun
		m.book.Retire(e.address)
	}
}

// absence returns how the peer was last seen. It is zero if the end of the session does not show that the peer is away.
func (e *Endpoint) absence(cause error) outbound.Absence {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch now := e.m.now(); {
	case e.peerState().State == presence.Left:
		return outbound.Absence{Since: now, GoodbyeAt: now, Process: e.hs.PeerIncarnation()}
	case e.signals.wasUp() && errors.As(cause, new(outageError)):
		return outbound.Absence{Since: max(now-e.m.cfg.OutageLimit, 1)}
	}
	return outbound.Absence{}
}

// outageError is the end of a session whose peer has been silent for Config.OutageLimit.
type outageError struct{ error }

func (o outageError) Unwrap() error { return o.error }

// noteDeparture records the absence of a peer whose endpoint has ended, unless the next session is up already.
func (m *Manager) noteDeparture(e *Endpoint, cause error) {
	how := e.absence(cause)
	l := m.lobby.lock()
	defer m.lobby.unlock()
	if next := m.peer(e.address); how.Since != 0 && (next == nil || !next.signals.wasUp()) {
		l.Departed(m.now(), e.outbox, how)
	}
}

// absence returns how an address was last seen.
func (m *Manager) absence(address string) outbound.Absence {
	l := m.lobby.lock()
	defer m.lobby.unlock()
	return l.Absence(address)
}

// SaidGoodbye implements hostapi.Manager.
func (v managerView) SaidGoodbye(address string, process wire.NodeID) bool {
	a := v.m.absence(address)
	return a.SaidGoodbye() && a.Process == process
}

// Dismiss implements hostapi.Manager.
func (v managerView) Dismiss(address string, wait time.Duration) {
	m := v.m
	e := m.peer(address)
	var unsent []*outbound.Accepted
	l := m.lobby.lock()
	l.Dismissed(address)
	switch r := l.Find(address); {
	case r == nil:
	case r.Outbox() != nil:
		e = endpointOf(r.Outbox())
	case e == nil:
		unsent = l.GiveUp(r, math.MaxUint64)
	}
	m.lobby.unlock()
	m.track(func() {
		for _, a := range unsent {
			m.leftLobby(a, fmt.Errorf("the cluster has removed the member %s: %w", address, rma.ErrNoRoute))
		}
		if e != nil {
			e.giveUpDeferred() // its next process is no member
			e.dismiss(wait)
		}
	})
}

const (
	// dismissGrace bounds the wait for a removed member to be heard, and to acknowledge what was sent to it.
	dismissGrace  = time.Second
	departurePoll = 5 * time.Millisecond
	// A transfer is in progress while the rails move transferStep bytes every transferPause. That is more than heartbeats and gossip
	// take, and the pause outlasts a retransmission.
	transferStep  = 64 << 10
	transferPause = 250 * time.Millisecond
)

// dismiss ends the session with a removed member: at once if it is silent, or else with a goodbye when no work is open. Requests in
// either direction get up to wait, and a transfer up to OutageLimit. Only the traffic shows what the member itself has left to send.
func (e *Endpoint) dismiss(wait time.Duration) {
	asked, alive := e.m.now(), false
	moved, movedAt := e.bytesMoved(), asked
	e.probeRails()
	for !e.silent() {
		now, open := e.m.now(), false
		e.inspect(func() {
			open = e.s.Open()
			alive = alive || !e.life.panicked() &&
				slices.ContainsFunc(e.links.allAttached(), func(l *link) bool { return l.g.Vitals().Heard >= asked })
		})
		if total := e.bytesMoved(); total >= moved+transferStep {
			moved, movedAt = total, now
		}
		transferring := now < min(movedAt+transferPause, asked+e.m.cfg.OutageLimit)
		requests := !transferring && alive && now < asked+wait && (e.m.cfg.governor().WaitsOn(e) || hostView{e}.AnnounceLeaving())
		if !transferring && !requests && (now >= asked+dismissGrace || alive && !open) {
			break
		}
		if !e.sleepUntil(e.m.now() + departurePoll) {
			return
		}
	}
	cause := fmt.Errorf("the cluster has removed the member %s: %w", e.address, e.unreachable())
	if alive && !e.silent() {
		e.depart(orderlyEnd{cause}, nil)
	} else {
		e.end(cause)
	}
}

// bytesMoved returns how many bytes the session has sent and received.
func (e *Endpoint) bytesMoved() (n uint64) {
	e.inspect(func() {
		s := e.s.Stats()
		n = s.BytesIn + s.BytesOut
	})
	return n
}

// orderlyEnd marks a cause as no failure, like a peer's goodbye, so that the peer is not reported as lost.
type orderlyEnd struct{ error }

func (o orderlyEnd) Unwrap() []error { return []error{o.error, supervision.ErrGoodbye} }
