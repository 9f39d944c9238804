package endpoint

import (
	"context"
	"errors"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/internal/base/cause"
)

// ErrWrongNode means that the PID given to rma.Notify is not at the node that the put goes to. Nothing was written.
var ErrWrongNode = errors.New("the PID to notify is not at the put's target node")

// notificationGate lets the outbox delay a put for the sake of its notification. The session calls it with the endpoint's lock held.
type notificationGate struct {
	e *Endpoint
	n outbound.Notification
}

// gateFor returns the gate for a notification to an actor at address, or nil if it needs none.
func (e *Endpoint) gateFor(address string, m *outbound.Message) session.Gate {
	if m.System {
		return nil
	}
	unverified := ""
	if address != "" && address != e.address && e.m.Route(address).Endpoint() != e {
		unverified = address
	}
	g := &notificationGate{e: e}
	g.n.Init(m.Target.S, m.Cost(), unverified)
	return g
}

// Admit implements session.Gate.
func (g *notificationGate) Admit(put *session.Op) bool {
	e := g.e
	begin, address := e.outbox.AdmitPut(e.moment(), &g.n, put)
	e.outboxSignals.schedule(e)
	if address != "" {
		e.m.track(func() { e.checkAddress(address) })
	}
	return begin
}

// Done implements session.Gate.
func (g *notificationGate) Done() bool { return g.e.outbox.PutEnded(&g.n) }

// checkAddress finds out whether address is one of the peer's, and resumes or fails the puts that wait for that.
func (e *Endpoint) checkAddress(address string) {
	ctx, done := context.WithTimeout(e.m.ctx, e.m.cfg.HandshakeTimeout)
	defer done()
	asked := e.m.now()
	c, err := e.m.identify(ctx, address)
	if err == nil && c.Node == e.address {
		e.announceAlias(ctx, c) // the put is for this node whatever becomes of the address
	}
	if err != nil || c.Node != e.address || !e.m.Route(address).link(e, sighting{c, asked}) {
		err = cause.Reword(join(ErrWrongNode, cause.Hide(err)), "%v, but at %s", ErrWrongNode, address)
	}
	e.withOutbox(func(now time.Duration) { e.outbox.AddressChecked(now, address, err) })
}
