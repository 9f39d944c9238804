package endpoint

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
)

// end ends the endpoint; every way of ending leads here. After a panic in the session it does nothing, until the cleanup calls it.
func (e *Endpoint) end(why error) {
	why = cause.Hide(why)
	if held, ok := e.close(why); ok {
		e.announceEnd(held, why)
	}
}

// forget removes an endpoint that has ended from the routes, and lets its peer's addresses age out of the book.
func (m *Manager) forget(e *Endpoint) {
	m.lobby.lock().Unlink(e.outbox)
	m.lobby.unlock()
	if m.peer(e.address) == nil { // otherwise the next session has begun
		m.book.Retire(e.address)
	}
}

// close closes the session, which completes its pending work. It returns how many received messages, by target, were still waiting for
// an earlier one. ok is false if the endpoint has already ended, or is cleaning up after a panic.
func (e *Endpoint) close(cause error) (held map[string]int, ok bool) {
	e.mu.Lock()
	defer e.release()
	if !e.life.mayEnd() {
		return nil, false
	}
	e.alarm.stop()
	e.outbox.Stop(cause)
	e.m.peers.retire(e.m.now(), e)
	if e.outbox.LastCallAnswer() != outbound.Finished { // otherwise the peer knows that they were not delivered
		held = e.s.Held()
	}
	if e.isClosing() && !e.signals.saidGoodbye() {
		e.carried.begin()
	}
	e.s.Close(e.m.now(), cause)
	e.life.end(cause)
	return held, true
}

// announceEnd notifies waiting callers, event subscribers, the host and the actor. The messages that never left are reported first:
// the host treats the requests that remain as possibly run.
func (e *Endpoint) announceEnd(held map[string]int, cause error) {
	e.reportEnd(cause)
	e.abandonOutbox(cause)
	e.m.forget(e)
	e.signals.markDown()
	e.signalQuiet()
	e.unregisterIfQuiet()
	e.logEnd(cause)
	e.reportHeld(held, cause)
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.EndpointDown, Peer: e.address, Cause: cause})
	e.attempt("reporting EndpointDown", func() { e.m.cfg.Host.EndpointDown(e, cause) })
	e.root.Send(e.pid, &finish{})
}

// logEnd warns of a working session that neither end has closed on purpose. If the session never worked, its route has warned.
func (e *Endpoint) logEnd(cause error) {
	orderly := e.closesOnPurpose() || errors.Is(cause, supervision.ErrGoodbye) || errors.Is(cause, rma.ErrShutdown)
	if orderly || !e.signals.wasUp() {
		e.log.Info("endpoint down", zap.Error(cause))
		return
	}
	e.log.Warn("session with a peer lost", zap.Error(cause))
}

// reportHeld reports the messages that arrived and were never delivered.
func (e *Endpoint) reportHeld(held map[string]int, cause error) {
	for target, n := range held {
		e.log.Warn("dropped messages that were queued behind an incomplete large message",
			zap.String("target", target), zap.Int("messages", n))
		e.m.cfg.Events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: e.address, Cause: fmt.Errorf(
			"%d messages to %s were held behind a large one when the session ended: %w", n, target, cause)})
	}
}

// unregisterIfQuiet removes an endpoint that has ended from the manager, once it is quiet. See waitQuiet.
func (e *Endpoint) unregisterIfQuiet() {
	e.mu.Lock()
	defer e.unlock()
	if e.life.ended() && e.quiet() {
		e.m.peers.remove(e)
	}
}

// quiet reports whether no socket call or delivery is in progress, and no message has yet to return to the lobby. Called with the
// lock held.
func (e *Endpoint) quiet() bool { return !e.life.unwinding() && e.s.Still() && !e.carried.open }

// unreachable returns the error for a peer that no rail reaches any more. It depends on whether one ever did.
func (e *Endpoint) unreachable() error {
	if e.signals.wasUp() {
		return rma.ErrEndpointDown
	}
	return rma.ErrNoRoute
}
