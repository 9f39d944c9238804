package endpoint

import (
	"errors"

	"go.uber.org/zap"

	"railyard/endpoint/flow/outbound"
	"railyard/wire"
)

// AcceptedBy returns the endpoint, and so the epoch, that first accepted the receipt's message, or nil if none has yet. The result is
// set before that endpoint ends.
func AcceptedBy(r *outbound.Receipt) *Endpoint { return endpointOf(r.Outbox()) }

// giveBack reports a message that is not known to have arrived. from is nil if it did not get beyond the lobby. A panic in the host
// affects only that message.
func (m *Manager) giveBack(from *Endpoint, o *outbound.Accepted, cause error) {
	if o.System && o.Type.S == wire.MarkType { // the host did not send it
		return
	}
	if !errors.Is(cause, ErrOwnAddress) { // the host delivers such a message locally
		m.noteLoss(o, cause)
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
