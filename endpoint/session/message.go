package session

import (
	"time"

	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// Message is one message to an actor of the peer.
type Message struct {
	Target, Sender, Type *Name // Sender may be nil
	// System marks messages such as watch and stop. They need no credit, so a full window never delays them.
	System bool
	// Stream marks a stream's data. As a System message it is a write whose latency matters like that of a request. As the
	// notification of a put it says that the put is bulk data, however small.
	Stream bool
	// Checkpoint sends a small message like a large one that is slow to decode, so that the peer can leave it encoded (rule 12). It has no
	// effect without a payload.
	Checkpoint bool
	Headers    []byte
	// Payload may be reused after Send, unless it is larger than wire.MaxInline: then the session keeps it.
	Payload []byte
	// Lent means that Payload came from Buffer, and may be recycled once it is acknowledged.
	Lent bool
	// Loan is set if a large Payload remains its sender's.
	Loan *Loan
	// Ticket is set if the owner accepted the message earlier than it is sent.
	Ticket Ticket
	// Gate may be set on the notification of a put.
	Gate      Gate
	gateAsked bool
}

// maxHeaders bounds the headers of one message, in bytes.
const maxHeaders = 8 << 10

// ownMessage is a message of ours while it is not encoded in a segment.
type ownMessage struct {
	target, sender, typ *Name
	system              bool
	strikes             uint8 // connections that the peer has ended because of it
	wave                uint64
	headers, payload    []byte
	large               *Op // if not nil, this is only the placeholder, and large sends the payload
}

// Check returns the error that Send would return for the message however much credit there is.
func (s *Session) Check(m *Message) error {
	if s.closed != nil {
		return s.closed
	}
	if s.shutdown.leaving {
		return rma.ErrShutdown
	}
	size := uint64(len(m.Payload))
	// A small MaxMessage must not keep out streams, watches and flow control itself. No release checks the size of an inline message.
	if size > s.cfg.PeerMaxMessage && (!m.System || size > wire.MaxInline) {
		return cause.Reword(rma.ErrTooLarge, "message of %d bytes is over the peer's limit of %d (Config.MaxMessage)",
			size, s.cfg.PeerMaxMessage)
	}
	if n := max(len(m.Target.String()), len(m.Sender.String()), len(m.Type.String())); n > wire.MaxName {
		return cause.Reword(rma.ErrTooLarge, "a name of %d bytes in a message; the limit is %d", n, wire.MaxName)
	}
	if len(m.Headers) > maxHeaders {
		return cause.Reword(rma.ErrTooLarge, "headers of %d bytes exceed the limit of %d", len(m.Headers), maxHeaders)
	}
	return nil
}

// Send queues a message, to be delivered exactly once and in order with the others to its target. It never blocks. rma.ErrWindowFull
// means that there is not enough credit now, and a Room effect will follow. rma.ErrTooLarge means that there never will be.
func (s *Session) Send(now time.Duration, m *Message) error {
	s.now = now
	s.activity.noteWork(now)
	if err := s.Check(m); err != nil {
		return err
	}
	if !m.System && !s.credit.reserve(cost(len(m.Payload), len(m.Headers))) {
		return cause.Reword(rma.ErrWindowFull, "no credit: %d bytes are in flight to the peer", s.credit.inFlight(s.cfg.PeerWindow))
	}
	switch {
	case m.System && !m.Stream:
	case len(m.Payload) <= inlineOp:
		s.activity.noteSmall(now, s.channels.bucketOf(m.Target))
	case len(m.Payload) <= wire.MaxInline && s.bulkWaits(m.Target): // for larger ones, see Generation.enqueue
		s.activity.noteContended(now)
	}
	var out ownMessage // set field by field: a composite literal would be built and then copied, which stalls the CPU
	out.target, out.sender, out.typ, out.system = m.Target, m.Sender, m.Type, m.System
	out.headers = m.Headers
	out.payload = m.Payload
	out.wave = m.Ticket.wave
	if !m.Ticket.valid {
		out.wave = s.waves.join()
	} else {
		s.large.advance(m.Target, out.wave)
	}
	s.callers.arrived(now)
	switch {
	case len(m.Payload) > wire.MaxInline:
		s.large.send(&out, m.Lent, m.Loan)
	case m.Checkpoint && len(m.Payload) > 0 && s.decodeQueues.available():
		out.payload = clone(m.Payload)
		s.large.send(&out, false, nil)
	default:
		s.channels.enqueue(&out)
	}
	return nil
}

// addUndelivered reports a message that will not be sent again. A large one is reported only once, although both its placeholder and its
// payload can fail.
func (q *effectQueue) addUndelivered(m *ownMessage, err error) {
	payload := m.payload
	if o := m.large; o != nil {
		if o.message().reported {
			return
		}
		o.message().reported, payload = true, o.reportedPayload()
	}
	q.add(Effect{Kind: Undelivered, Err: err, Message: &Message{
		Target: m.target, Sender: m.sender, Type: m.typ, System: m.system, Headers: m.headers, Payload: payload,
	}})
}

// clone returns a copy of b, or nil if b is empty.
func clone(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return append([]byte(nil), b...)
}

// SendControl sends a control message to the peer's endpoint.
func (s *Session) SendControl(now time.Duration, c wire.Control, payload []byte) error {
	return s.Send(now, &Message{Target: s.Intern(string(c)), Type: s.Intern(c.Type()), System: true, Payload: payload})
}
