package endpoint

import (
	"runtime/debug"

	"go.uber.org/zap"

	"railyard/endpoint/session"
	"railyard/internal/outbound"
	"railyard/rail"
)

// deliver hands over what has come together: to the host, but for what the peer's endpoint says to ours.
func (e *Endpoint) deliver(batch []session.Delivery) {
	from := 0
	for i := range batch {
		if hear := e.internalReceiver(&batch[i]); hear != nil {
			e.deliverSafely(batch[from:i], e.deliverToHost)
			e.deliverSafely(batch[i:i+1], hear)
			from = i + 1
		}
	}
	e.deliverSafely(batch[from:], e.deliverToHost)
}

func (e *Endpoint) deliverToHost(batch []session.Delivery) { e.m.cfg.Host.Deliver(e, batch) }

// internalReceiver tells who takes a message that is for the endpoint itself; nil: it is the host's.
func (e *Endpoint) internalReceiver(d *session.Delivery) func(batch []session.Delivery) {
	if !d.System {
		return nil
	}
	switch d.Target.String() {
	case outbound.ReportTarget:
		return func(batch []session.Delivery) { e.creditReported(batch[0].Payload) }
	case devicesTarget:
		return func(batch []session.Delivery) { e.receiveRailUpdate(batch[0].Payload) }
	default:
		return nil
	}
}

// deliverSafely has somebody take messages. The host contains what a message may bring about (rule 4); should it panic itself, they are
// lost.
func (e *Endpoint) deliverSafely(batch []session.Delivery, to func(batch []session.Delivery)) {
	if len(batch) == 0 {
		return
	}
	defer func() {
		if value := recover(); value != nil {
			e.log.Error("panic in a dispatcher or the host during delivery",
				zap.Stringer("first target", batch[0].Target), zap.Any("panic", value), zap.ByteString("stack", debug.Stack()))
			e.m.cfg.Events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: e.address,
				Cause: &rail.PanicError{Value: value}})
		}
	}()
	to(batch)
}
