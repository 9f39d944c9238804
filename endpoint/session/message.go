package session

import (
	"fmt"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// Message is one message to an actor of the peer.
type Message struct {
	Target, Sender, Type *Name // Sender may be nil
	// System messages (watch, stop, …) take no room of the window: they are never held up by bulk.
	System  bool
	Headers []byte
	// Payload may be reused after Send unless it is larger than wire.MaxInline: then the session owns it.
	Payload []byte
	// Lent: Payload is from Buffer.
	Lent bool
	// Ticket is set if the message was accepted earlier than it is sent.
	Ticket Ticket
	// Gate may be set on the notification of a put.
	Gate  Gate
	asked bool // Gate.Admit has been called
}

// maxHeaders bounds the headers of one message, in bytes.
const maxHeaders = 8 << 10

// queued is a message outside a segment.
type queued struct {
	target, sender, typ *Name
	system              bool
	strikes             uint8
	wave                uint64
	headers, payload    []byte
	large               *Op // the message travels in chunks; what is queued is its placeholder
}

func cost(payload, headers int) uint64 { return uint64(payload + headers + MessageOverhead) }

// Check returns the error that Send would return for the message however much credit there is.
func (s *Session) Check(m *Message) error {
	if s.closed != nil {
		return s.closed
	}
	if s.goodbye {
		return fmt.Errorf("message to %s: %w", m.Target, rma.ErrShutdown)
	}
	size := uint64(len(m.Payload))
	if size > s.cfg.PeerMaxMessage {
		return fmt.Errorf("message of %d bytes to %s is over the peer's limit of %d (Config.MaxMessage): %w",
			size, m.Target, s.cfg.PeerMaxMessage, rma.ErrTooLarge)
	}
	for _, n := range [...]*Name{m.Target, m.Sender, m.Type} {
		if n != nil && len(n.S) > wire.MaxName {
			return fmt.Errorf("a name of %d bytes in a message; the limit is %d: %w", len(n.S), wire.MaxName, rma.ErrTooLarge)
		}
	}
	if len(m.Headers) > maxHeaders {
		return fmt.Errorf("headers of %d bytes in a message to %s; the limit is %d: %w",
			len(m.Headers), m.Target, maxHeaders, rma.ErrTooLarge)
	}
	return nil
}

// Send puts a message on its way: exactly once and in order for its target. It never waits: rma.ErrWindowFull
// says that there is no room now (a Room effect follows), rma.ErrTooLarge that there never will be.
func (s *Session) Send(now time.Duration, m *Message) error {
	s.now, s.workAt = now, now
	if err := s.Check(m); err != nil {
		return err
	}
	size := uint64(len(m.Payload))
	if !m.System {
		c := cost(len(m.Payload), len(m.Headers))
		if s.send.reserved+c > s.send.granted {
			s.send.starved = true
			return s.windowFull(m)
		}
		s.send.reserved += c
	}
	if size <= smallOp {
		s.smallAt = now
	}
	var q queued // filled in where it stands: Go copies a literal, which the processor waits for
	q.target, q.sender, q.typ, q.system = m.Target, m.Sender, m.Type, m.System
	q.headers, q.payload, q.wave = m.Headers, m.Payload, m.Ticket.wave
	if !m.Ticket.valid {
		q.wave = s.waves.join()
	}
	s.callers.arrived(now)
	if size > wire.MaxInline {
		s.enqueueLarge(&q, m.Lent)
	} else {
		s.enqueue(&q)
	}
	return nil
}

func (s *Session) windowFull(m *Message) error {
	return fmt.Errorf("message of %d bytes to %s, with %d bytes in flight to its node: %w",
		len(m.Payload), m.Target, s.send.reserved-(s.send.granted-min(s.send.granted, s.cfg.PeerWindow)), rma.ErrWindowFull)
}

// enqueueLarge queues a placeholder for the message, and sends its payload in chunks.
func (s *Session) enqueueLarge(q *queued, lent bool) {
	s.origin.nextOp++
	// out counts its placeholder.
	q.large = &Op{ID: s.origin.nextOp, Kind: LargeMessage, Data: q.payload, lent: lent, out: 1, wave: q.wave}
	q.payload, q.headers = nil, clone(q.headers)
	envelope := *q
	q.large.User = &envelope
	s.enqueue(q)
	s.send.afloat += uint64(len(q.large.Data))
	s.origin.ops.add(q.large)
	s.addBody(q.large)
	s.startBulk(q.large)
}

func clone(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return append([]byte(nil), b...)
}

// undelivered says that a message will not be sent again. A large one is met with its placeholder and with its body.
func (s *Session) undelivered(q *queued, err error) {
	if q.large != nil {
		if q.large.gaveUp {
			return
		}
		q.large.gaveUp = true
	}
	m := &Message{Target: q.target, Sender: q.sender, Type: q.typ, System: q.system, Headers: q.headers, Payload: q.payload}
	if q.large != nil {
		m.Payload = q.large.Data
	}
	s.effect(Effect{Kind: Undelivered, Message: m, Err: err})
}

// Room tells whether a message with that payload and headers would find room now.
func (s *Session) Room(payload, headers int) bool {
	return s.closed != nil || s.send.reserved+cost(payload, headers) <= s.send.granted
}

// Free is how many bytes of messages, with what each costs besides, would find room now.
func (s *Session) Free() uint64 { return s.send.granted - min(s.send.granted, s.send.reserved) }

// PeerWindow is how many bytes of messages the peer lets us have under way.
func (s *Session) PeerWindow() uint64 { return s.cfg.PeerWindow }

// AwaitRoom has the next grant say that there is room, as if a message had been refused.
func (s *Session) AwaitRoom() { s.send.starved = true }

// creditIn takes over a grant of the peer's: an absolute total.
func (s *Session) creditIn(total uint64) {
	if total <= s.send.granted {
		return
	}
	s.send.granted = total
	if s.send.starved {
		s.send.starved = false
		s.effect(Effect{Kind: Room})
	}
}

// Consumed gives n bytes of the peer's window back: messages of that cost have left our hands. The grant is said once
// an eighth of the window has come together (Config keeps the largest message below the rest).
func (s *Session) Consumed(now time.Duration, n uint64) {
	s.now = now
	s.recv.consumed += n
	if total := s.recv.consumed + s.cfg.Window; total-s.recv.grantSent >= s.cfg.Window/8 {
		s.recv.grantSent = total
		if g := s.generation(s.sched.Home()); g != nil {
			s.wake(g)
			return
		}
		for _, l := range s.lanes {
			if l != nil && l.Up() {
				s.wake(l.current)
				return
			}
		}
	}
}
