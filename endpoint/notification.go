package endpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"railyard/endpoint/session"
	"railyard/internal/feature"
)

// ErrWrongNode means that the PID given to rma.Notify is not at the node that the put goes to. Nothing was written.
var ErrWrongNode = errors.New("endpoint: the PID to notify is not at the put's target node")

// notification delays a put until its notification's PID is known to be at the peer, and has credit like any other message.
//
// Owner: Endpoint.mu.
type notification struct {
	entry
	e       *Endpoint
	op      *session.Op
	address string // the PID's, if it has yet to be identified
	charged bool
	ended   bool
}

// gateFor returns the gate for a notification to an actor at address, or nil if it needs none.
func (e *Endpoint) gateFor(address string, m *Outgoing) session.Gate {
	if m.System {
		return nil
	}
	n := &notification{e: e, entry: entry{target: NewRefOnce(m.Target.S), cost: cost(m)}}
	n.put = n
	if address != "" && address != e.address && e.m.Route(address).Endpoint() != e {
		n.address = address
	}
	return n
}

// Admit implements session.Gate.
func (n *notification) Admit(o *session.Op) bool {
	e := n.e
	n.op = o
	if address := n.address; address != "" {
		if e.outbox.checks == nil {
			e.outbox.checks = make(map[string][]*notification)
		}
		if e.outbox.checks[address] = append(e.outbox.checks[address], n); len(e.outbox.checks[address]) == 1 {
			e.m.track(func() { e.checkAddress(address) })
		}
		return false
	}
	if !e.s.Has(feature.TargetCredit) {
		return true
	}
	if e.obstacle(n.target, n.cost) != nil {
		e.shares.full++
		e.push(&n.entry)
		return false
	}
	n.charge(e.moment())
	return true
}

func (n *notification) charge(now time.Duration) {
	e := n.e
	n.charged = true
	addTo(&e.shares.out, n.target.S, n.cost)
	e.shares.notified += n.cost
	e.admitted(now, n.target.S, n.cost)
}

// Done implements session.Gate. The notification is in its mailbox now, or the put has failed: either way a mark returns its credit.
func (n *notification) Done() bool {
	e := n.e
	n.ended = true
	if n.place != nil {
		return e.remove(&n.entry)
	}
	if !n.charged {
		return false
	}
	addTo(&e.shares.landed, n.target.S, n.cost)
	e.shares.landedTotal += n.cost
	return e.shares.landedTotal >= e.s.PeerWindow()/tellPart
}

// markLanded sends marks behind the notifications that have none, once there are enough. Called with the lock held.
func (e *Endpoint) markLanded(now time.Duration) {
	sh := &e.shares
	if sh.landedTotal < e.s.PeerWindow()/tellPart {
		return
	}
	for target, size := range sh.landed {
		e.sendMark(now, session.Inline(target), size, size)
	}
	sh.landed, sh.landedTotal = nil, 0
}

// checkAddress finds out whether address is one of the peer's, and resumes or fails the puts that wait for that.
func (e *Endpoint) checkAddress(address string) {
	ctx, done := context.WithTimeout(e.m.ctx, e.m.cfg.HandshakeTimeout)
	defer done()
	c, err := e.m.identify(ctx, address)
	if err == nil && c.Node == e.address {
		e.m.Route(address).link(e)
	} else {
		err = fmt.Errorf("notify at %s, put to %s: %w", address, e.address, join(ErrWrongNode, err))
	}
	e.locked(func(now time.Duration) {
		waiting := e.outbox.checks[address]
		delete(e.outbox.checks, address)
		for _, n := range waiting {
			if n.address = ""; !n.ended && !e.life.panicked() && (err != nil || n.Admit(n.op)) {
				e.s.Resume(now, n.op, err)
			}
		}
	})
}
