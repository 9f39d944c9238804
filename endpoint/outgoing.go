package endpoint

import (
	"errors"

	"go.uber.org/zap"

	"railyard/endpoint/flow/outbound"
)

// Outgoing is a message to an actor of a peer.
type Outgoing struct {
	// Target is the actor's id at the peer. Sender is the sending PID as "address/id"; it may be nil. Type is the name by
	// which the peer decodes Payload.
	Target, Sender, Type *Ref
	// System messages need no credit, so a full window never delays them.
	System bool
	// Patient lets the call pause for up to 10 ms after the message was taken, while the rails are far behind the sender. The pause ends
	// with the call's context, if it has one. A request (see Receipt) does not pause.
	Patient bool
	Headers []byte
	// Payload may be reused after the call, unless it is larger than wire.MaxInline: then the endpoint owns it.
	Payload []byte
	// Lent says that Payload is from Route.Buffer.
	Lent bool
	// Address is set in a message that is passed to Host.Undelivered. It is where the message was sent.
	Address string
	// Overflow is for senders that cannot wait: without credit, the message is queued within Config.MaxOverflow.
	Overflow bool
	// NeedsSession is that of outbound.Message.
	NeedsSession bool
	// Receipt, if not nil, records the endpoint that accepts the message.
	Receipt *Receipt
}

// convert fills in the form that package outbound takes. It copies no bytes.
func (m *Outgoing) convert(to *outbound.Message) {
	to.Target, to.Sender, to.Type = m.Target.name(), m.Sender.name(), m.Type.name()
	to.Headers, to.Payload, to.Receipt = m.Headers, m.Payload, (*outbound.Receipt)(m.Receipt)
	to.System, to.Lent, to.NeedsSession = m.System, m.Lent, m.NeedsSession
	switch {
	case m.Overflow:
		to.Wait = outbound.Overflow
	case m.Patient:
		to.Wait = outbound.Plain
	}
}

// Ref is a name in messages to one route. It caches the name's number in the current session, so a sender should keep and reuse it.
// A Ref must not be used with two routes.
type Ref struct {
	S     string
	cache outbound.NameCache
}

// NewRef returns a Ref for a name.
func NewRef(s string) *Ref { return &Ref{S: s} }

// NewRefOnce returns a Ref for a name that is used once, such as a future's. It takes no place in the session's tables.
func NewRefOnce(s string) *Ref { return &Ref{S: s, cache: outbound.NameCache{Once: true}} }

func (r *Ref) name() outbound.Name {
	if r == nil {
		return outbound.Name{}
	}
	return outbound.Name{S: r.S, Cache: &r.cache}
}

// Receipt records the endpoint, and so the epoch, that first accepted a message (Outgoing.Receipt).
type Receipt outbound.Receipt

// Endpoint returns nil until an endpoint has accepted the message. It is set before that endpoint ends.
func (r *Receipt) Endpoint() *Endpoint { return endpointOf((*outbound.Receipt)(r).Outbox()) }

// reportUnsent reports a message that was accepted and never reached a session. from is nil if it did not get beyond the lobby.
func (m *Manager) reportUnsent(from *Endpoint, a *outbound.Accepted, cause error) {
	o := &Outgoing{Target: NewRef(a.Target.S), Type: NewRef(a.Type.S), System: a.System, Patient: a.Wait.Waits(), Headers: a.Headers,
		Payload: a.Payload, Lent: a.Lent, Address: a.Address, Overflow: a.Wait == outbound.Overflow, Receipt: (*Receipt)(a.Receipt)}
	if a.Sender.Cache != nil {
		o.Sender = NewRef(a.Sender.S)
	}
	m.giveBack(from, o, cause)
}

// giveBack reports a message that is not known to have arrived. A panic in the host affects only that message.
func (m *Manager) giveBack(from *Endpoint, o *Outgoing, cause error) {
	if o.System && o.Type.S == MarkType { // the host did not send it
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
