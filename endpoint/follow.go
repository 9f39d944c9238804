package endpoint

import (
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/endpoint/internal/dialgate"
)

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
