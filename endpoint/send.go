package endpoint

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/rma"
)

// Receipt records the endpoint, and so the epoch, that first accepted a message (Outgoing.Receipt).
type Receipt struct{ by atomic.Pointer[Endpoint] }

// Endpoint returns nil until an endpoint has accepted the message. It is set before that endpoint ends.
func (r *Receipt) Endpoint() *Endpoint { return r.by.Load() }

func (r *Receipt) sign(e *Endpoint) {
	if r != nil {
		r.by.CompareAndSwap(nil, e)
	}
}

// errEnded tells a Route that the endpoint is over, so that it makes a new one.
var errEnded = errors.New("endpoint: closed")

func cost(m *Outgoing) uint64 {
	return uint64(len(m.Payload) + len(m.Headers) + session.MessageOverhead)
}

// TrySend sends in this epoch, without waiting. If the endpoint has ended, it returns the endpoint's error.
func (e *Endpoint) TrySend(m *Outgoing) error {
	err := e.send(m)
	if errors.Is(err, errEnded) {
		return fmt.Errorf("message to %s: %w", m.Target.S, e.Err())
	}
	return err
}

// send passes a message to the session. It never waits for credit.
func (e *Endpoint) send(m *Outgoing) error {
	idle, err := e.sendLocked(m)
	e.probe(idle)
	if m.ease != nil {
		m.rest()
	}
	if err != nil && errors.Is(err, errBroken) && e.hasTaken() { // it is reported with all the others, and must not be reported twice
		return nil
	}
	return err
}

func (e *Endpoint) sendLocked(m *Outgoing) (idle []*actor.PID, err error) {
	e.mu.Lock()
	defer e.release()
	if e.over() != nil {
		return nil, errEnded
	}
	err = errBroken //nolint:wastedassign // the result after a panic, which release recovers
	now := e.moment()
	idle = e.working(now)
	e.crash.sending = e.s.Sent() + 1
	err = e.admit(now, m, session.Ticket{})
	e.crash.sending = 0
	switch {
	case err == nil:
		if m.Patient && e.s.Ahead(m.Target.name) {
			m.ease = e.signals.room
		}
	case m.Overflow && errors.Is(err, rma.ErrWindowFull):
		err = e.acceptAsOverflow(m)
	}
	return idle, err
}

// acceptAsOverflow queues a message that has no credit. Called with the lock held.
func (e *Endpoint) acceptAsOverflow(m *Outgoing) error {
	kept, err := e.m.keepInOverflow(m, e.address)
	if err == nil {
		e.pushAccepted(kept, e.s.TakeTicket())
	}
	return err
}

// admit passes a message to the session, unless it has to wait: then the error wraps rma.ErrWindowFull. Called with the lock held.
func (e *Endpoint) admit(now time.Duration, m *Outgoing, ticket session.Ticket) error {
	if m.System {
		return e.transmit(now, m, ticket)
	}
	m.Target.enter(e.s)
	if why := e.obstacle(m.Target, cost(m)); why != nil {
		return e.notAdmitted(m, why)
	}
	return e.transmit(now, m, ticket)
}

// notAdmitted returns the error for a message that has met an obstacle. Called with the lock held.
func (e *Endpoint) notAdmitted(m *Outgoing, why error) error {
	var msg session.Message
	e.describe(&msg, m)
	if err := e.s.Check(&msg); err != nil {
		return err
	}
	if e.life.draining() {
		return fmt.Errorf("message to %s: %w", m.Target.S, rma.ErrShutdown)
	}
	e.shares.full++
	return fmt.Errorf("message of %d bytes to %s: %w: %w", len(m.Payload), m.Target.S, why, rma.ErrWindowFull)
}

func (e *Endpoint) describe(msg *session.Message, m *Outgoing) {
	size := len(m.Payload)
	msg.Target, msg.Sender, msg.Type = m.Target.resolve(e.s, size), m.Sender.resolve(e.s, size), m.Type.resolve(e.s, size)
	msg.System, msg.Headers, msg.Payload, msg.Lent = m.System, m.Headers, m.Payload, m.Lent
}

// transmit passes a message whose turn has come to the session. Called with the lock held.
func (e *Endpoint) transmit(now time.Duration, m *Outgoing, ticket session.Ticket) error {
	var msg session.Message // no literal, as in Session.Send
	e.describe(&msg, m)
	msg.Ticket = ticket
	if err := e.s.Send(now, &msg); err != nil {
		return err
	}
	m.Receipt.sign(e)
	if !m.System {
		e.charge(now, m.Target, cost(m))
		if len(e.outbox.queues) > 0 {
			e.admitted(now, m.Target.S, cost(m))
		}
	}
	return nil
}

// pushAccepted queues a message that owns its memory. Called with the lock held.
func (e *Endpoint) pushAccepted(m *Outgoing, ticket session.Ticket) {
	m.Receipt.sign(e)
	e.push(&entry{target: m.Target, cost: cost(m), message: m, ticket: ticket})
}

// longestRest bounds how long a sender rests after its message was taken. Resting only serves speed.
const longestRest = 10 * time.Millisecond

func (m *Outgoing) rest() {
	limit := time.NewTimer(longestRest)
	defer limit.Stop()
	select {
	case <-m.ease:
	case <-limit.C:
	}
	m.ease = nil
}

// giveBack reports a message that is not known to have arrived. A panic in the host affects only that message.
func (m *Manager) giveBack(from *Endpoint, o *Outgoing, cause error) {
	if o.System && o.Type.S == MarkType {
		return
	}
	err := safely(func() error {
		m.cfg.Host.Undelivered(from, o, cause)
		return nil
	})
	if err != nil {
		m.log.Error("panic in the host or a dead letter subscriber while reporting an undelivered message",
			zap.String("target", o.Target.S), zap.Error(err))
	}
}
