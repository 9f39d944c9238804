package endpoint

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/endpoint/internal/dialgate"
	"railyard/endpoint/internal/locate"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// This part connects sessions to package presence. It reports what each sees of its peer, and acts on the answers.

var errPeerLeft = cause.New("the peer has shut down", supervision.ErrGoodbye, rma.ErrEndpointDown)

// presenceLimits returns the settings that package presence needs. The defaults must have been applied.
func (c *Config) presenceLimits() presence.Limits {
	return presence.Limits{
		Outage: c.OutageLimit, Refusal: c.Health.WithDefaults().Ceiling, Handshake: c.HandshakeTimeout, EndOnRefusal: c.EndOnRefusal,
	}
}

// peerState returns the state of the peer. Called with the lock held.
func (e *Endpoint) peerState() presence.Peer {
	return e.outbox.Peer().Peer(presence.Rails{Silent: e.s.Silent(), SilentSince: e.s.SilentSince()})
}

// deadline returns when a kind of waiter gives up on the peer. Called with the lock held.
func (e *Endpoint) deadline(kind presence.Kind) time.Duration {
	return e.m.limits.Deadline(e.peerState(), presence.Wait{Kind: kind})
}

// givenUp reports whether that time has come.
func (e *Endpoint) givenUp(kind presence.Kind) (over bool) {
	e.inspect(func() { over = e.m.now() >= e.deadline(kind) })
	return over
}

// peerHasLeft reports whether the peer has said goodbye, or has refused the session because it is shutting down.
func (e *Endpoint) peerHasLeft() (left bool) {
	e.inspect(func() { left = e.peerState().State == presence.Left })
	return left
}

// isClosing reports whether the peer has made its last call. It needs no lock.
func (e *Endpoint) isClosing() bool { return e.outbox.Peer().Has(presence.Closing) }

// closesOnPurpose reports whether this node or the peer has said goodbye. A connection that closes afterwards has not failed.
func (e *Endpoint) closesOnPurpose() bool {
	return e.signals.saidGoodbye() || e.outbox.Peer().Has(presence.Goodbye)
}

// endIfGone ends the session if its peer has left, or counts as exited. refusal is the result of the latest check, if there is one.
func (e *Endpoint) endIfGone(refusal error) {
	switch {
	case !e.givenUp(presence.Watch):
	case e.peerHasLeft():
		e.end(errPeerLeft)
	default:
		e.end(cause.New("every address of the peer refuses connections (Config.EndOnRefusal)", rma.ErrEndpointDown, refusal))
	}
}

// outageError is the end of a session whose peer has been silent for Config.OutageLimit.
type outageError struct{ error }

func (o outageError) Unwrap() error { return o.error }

// reportEnd passes what a session has seen of its peer on to the peer's addresses, unless the next session is up already.
func (e *Endpoint) reportEnd(cause error) {
	ending := presence.Ending{Expired: errors.As(cause, new(outageError))}
	e.mu.Lock()
	ending.Last = e.peerState()
	ending.Process = e.hs.PeerIncarnation()
	e.mu.Unlock()
	if !e.signals.wasUp() && ending.Last.State != presence.Left { // it was only a failed attempt of a search
		return
	}
	l := e.m.lobby.lock()
	defer e.m.lobby.unlock()
	if next := e.m.peer(e.address); next == nil || !next.signals.wasUp() {
		l.Report().Ended(e.m.now(), e.address, l.Aliases(e.outbox), ending)
	}
}

// absentPeer returns what is known of an address without a session.
func (m *Manager) absentPeer(address string) presence.Peer {
	l := m.lobby.lock()
	defer m.lobby.unlock()
	return l.Peer(address)
}

// SaidGoodbye reports whether that process at address has said goodbye, and has not connected since.
func (m *Manager) SaidGoodbye(address string, process wire.NodeID) bool {
	return m.absentPeer(address).SaidGoodbye(process)
}

// Leaving reports whether the peer has said that it is shutting down.
func (p Peer) Leaving() bool { return p.e.outbox.Peer().Leaving() }

// AwaitExit waits until the session has ended, if the peer is leaving. The error wraps outbound.ErrPeerLeaving if that kind of waiter
// does not wait for the next process, or ctx ends.
func (p Peer) AwaitExit(ctx context.Context, kind presence.Kind) error {
	e := p.e
	defer e.m.Route(e.address).actorWaits()()
	for blocked := e.signals.peerBlocked; e.outbox.Peer().Leaving(); blocked = nil {
		if e.givenUp(kind) {
			return outbound.ErrPeerLeaving
		}
		select {
		case <-e.Done():
			return nil
		case <-blocked:
		case <-ctx.Done():
			return cause.Ended(ctx.Err(), outbound.ErrPeerLeaving)
		}
	}
	return nil
}

// This part checks whether all addresses of a silent peer refuse connections, as they do once its process has exited.

// exitInterval is the pause between two checks of whether a silent peer refuses connections.
const exitInterval = 200 * time.Millisecond

var errExited = cause.New("connection refused: the peer's process seems to have exited",
	locate.ErrAllRefused, rma.ErrNoRoute, rma.ErrEndpointDown)

// refusalChecks is the state of the goroutine that checks. Its results go to package presence.
type refusalChecks struct {
	wanted  atomic.Bool // a shutdown or a caller has asked for checks; Config.EndOnRefusal always does
	running atomic.Bool
}

func (c *refusalChecks) want() { c.wanted.Store(true) }

// begin reports whether the caller may run the checks. It then calls end when the silence is over.
func (c *refusalChecks) begin() bool { return c.running.CompareAndSwap(false, true) }

func (c *refusalChecks) end() { c.running.Store(false) }

// wantRefusalChecks has the peer checked whenever it is silent.
func (e *Endpoint) wantRefusalChecks() {
	e.refusalChecks.want()
	e.checkForRefusals()
}

// checkForRefusals checks a silent peer, if that is wanted.
func (e *Endpoint) checkForRefusals() {
	always := e.m.cfg.EndOnRefusal
	if !always && !e.refusalChecks.wanted.Load() || !e.silent() || !e.refusalChecks.begin() {
		return
	}
	e.m.track(func() {
		if always {
			e.sleepUntil(e.m.now() + exitInterval)
		}
		for e.silent() {
			found, err := e.findPeer(e.address)
			outcome := outcomeOfError(err)
			if found.Starting { // the next process, which no rail has reached yet
				outcome = presence.Declined
			}
			e.inspect(func() { e.outbox.Peer().Checked(e.m.now(), outcome) })
			e.endIfGone(err)
			if !e.sleepUntil(e.m.now() + exitInterval) {
				return
			}
		}
		e.refusalChecks.end()
		e.checkForRefusals() // it may have fallen silent again while the flag was still set
	})
}

// failIfExited ends the wait of a reply whose caller's process is gone.
func (e *Endpoint) failIfExited(w *outbound.Waiter) {
	if !e.silent() {
		return
	}
	e.wantRefusalChecks()
	e.withOutbox(func(now time.Duration) {
		if now >= e.deadline(presence.Reply) {
			e.outbox.Fail(now, w, cause.Mark(errExited, rma.ErrWindowFull))
		}
	})
}

// noteHeldUp records that the route's absent peer has held up a message, so that the node keeps looking for it. A reply does not count,
// since no other follows unless the peer returns.
func (r *Route) noteHeldUp(m *outbound.Message, p cyclePolicy) {
	if !p.unbounded() || m.IsReply() {
		return
	}
	l := r.m.lobby.lock()
	defer r.m.lobby.unlock()
	if r.m.ctx.Err() == nil && l.Absences().HeldUp(r.m.now(), r.address) {
		r.m.track(r.follow)
	}
}

// follow looks for the peer whenever package presence asks for that, until the node ends.
func (r *Route) follow() {
	for m := r.m; m.ctx.Err() == nil; {
		due := m.lobby.lock().Absences().NextLook(m.now(), r.address)
		m.lobby.unlock()
		switch {
		case due == presence.Never:
			return
		case due <= m.now():
			r.look()
		default:
			select {
			case <-m.at(due):
			case <-m.ctx.Done():
			}
		}
	}
}

// look makes one attempt, which neither logs a failure nor opens a session.
func (r *Route) look() {
	m := r.m
	leave, err := m.enterGate(m.ctx, r.address, dialgate.Retry, time.Now())
	if err != nil {
		return
	}
	defer leave()
	began := m.now()
	outcome := m.outcomeOf(m.locator.Find(m.ctx, r.address))
	m.lobby.lock().Report().Looked(m.now(), r.address, presence.Attempt{SearchAt: began, BeganAt: began, Outcome: outcome})
	m.lobby.unlock()
}
