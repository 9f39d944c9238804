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

const bucketCount = 256

// bucket is the affinity of the targets that hash to it (rule 11).
//
// Invariant: what is on gen precedes what is pending; gen changes only when everything put on it
// is acknowledged or it is settled.
type bucket struct {
	gen     *Generation
	last    uint64 // the bucket's newest message among gen's queued ones
	pending []queued
}

// queued is a message that is on no generation yet.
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
		return fmt.Errorf("message to %s: this side is leaving: %w", m.Target, rma.ErrShutdown)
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
			return fmt.Errorf("message of %d bytes to %s: %d bytes are under way to its node: %w",
				size, m.Target, s.send.reserved-(s.send.granted-min(s.send.granted, s.cfg.PeerWindow)), rma.ErrWindowFull)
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
	if size > wire.MaxInline {
		s.origin.nextOp++
		// out counts its placeholder.
		q.large = &Op{ID: s.origin.nextOp, Kind: LargeMessage, Data: m.Payload, lent: m.Lent, out: 1, wave: q.wave}
		q.payload, q.headers = nil, clone(m.Headers)
		envelope := q
		q.large.User = &envelope
	}
	b := &s.send.buckets[m.Target.bucket]
	g := s.affine(b, m.Target.bucket)
	if g != nil && len(b.pending) == 0 {
		s.enqueue(b, g, &q)
	} else {
		g = nil
		q.payload, q.headers = clone(q.payload), clone(q.headers)
		b.pending = append(b.pending, q)
	}
	s.stats.MessagesSent++
	s.callers.arrived(now)
	if g != nil {
		s.wakeAs(g, g.idle() && g.queue.segs.len() == 1)
	}
	if q.large != nil {
		s.send.afloat += size
		s.origin.ops.add(q.large)
		s.addBody(q.large)
		s.startBulk(q.large)
	}
	return nil
}

func clone(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return append([]byte(nil), b...)
}

// affine gives the generation that the bucket's next message goes on; nil: it has to wait.
func (s *Session) affine(b *bucket, i uint8) *Generation {
	if g := b.gen; g != nil {
		drained := g.end.settled || g.out.qAcked >= b.last
		if g.Usable() && !drained {
			return g
		}
		if !drained {
			return nil
		}
	}
	b.gen = s.preferred(i)
	b.last = 0
	return b.gen
}

// preferred spreads the buckets over the lanes that are up.
func (s *Session) preferred(i uint8) *Generation {
	n := 0
	for _, l := range s.lanes {
		if l != nil && l.Up() {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	k := int(i) % n
	for _, l := range s.lanes {
		if l != nil && l.Up() {
			if k == 0 {
				return l.current
			}
			k--
		}
	}
	return nil
}

// enqueue writes the message's record into the generation's open segment.
func (s *Session) enqueue(b *bucket, g *Generation, q *queued) {
	seg := g.openSegment(s)
	before := len(seg.buf)
	ref := func(n *Name) wire.Ref {
		if n == nil {
			return wire.Ref{}
		}
		if n.slot == 0 {
			return wire.Ref{Name: n.S}
		}
		if !g.queue.isDefined(n.slot) {
			seg.buf = wire.AppendDefine(seg.buf, n.slot, n.S)
		}
		return wire.Ref{Slot: n.slot}
	}
	target, sender, typ := ref(q.target), ref(q.sender), ref(q.typ)
	if q.large != nil {
		seg.buf = wire.AppendPlaceholder(seg.buf, &wire.Placeholder{
			System: q.system, Target: target, Sender: sender, Type: typ, Headers: q.headers,
			ID: q.large.ID, Total: uint64(len(q.large.Data)),
		})
	} else {
		seg.buf = wire.AppendMessage(seg.buf, &wire.Message{
			System: q.system, Target: target, Sender: sender, Type: typ, Headers: q.headers, Payload: q.payload,
		})
	}
	seg.note(q)
	g.queue.unwritten += len(seg.buf) - before
	g.out.queued++
	g.time()
	b.last = g.out.queued
}

// isDefined tells whether the peer knows the slot on this generation, and notes that from now on it does.
func (q *sendQueue) isDefined(slot uint16) bool {
	w := int(slot / 64)
	for w >= len(q.defined) {
		q.defined = append(q.defined, 0)
	}
	bit := uint64(1) << (slot % 64)
	known := q.defined[w]&bit != 0
	q.defined[w] |= bit
	return known
}

// flushPending moves waiting messages onto lanes, bucket by bucket, as far as order allows.
func (s *Session) flushPending() {
	for i := range s.send.buckets {
		b := &s.send.buckets[i]
		if len(b.pending) == 0 {
			continue
		}
		g := s.affine(b, uint8(i))
		if g == nil {
			continue
		}
		for j := range b.pending {
			s.enqueue(b, g, &b.pending[j])
		}
		b.pending = nil
		s.wake(g)
	}
}

// requeue puts the unapplied messages of a settled generation back in front of their buckets, in order (rule 11).
func (s *Session) requeue(frames []queued) {
	var front [bucketCount][]queued
	for i := range frames {
		k := frames[i].target.bucket
		front[k] = append(front[k], frames[i])
	}
	for k := range front {
		if len(front[k]) == 0 {
			continue
		}
		b := &s.send.buckets[k]
		b.pending = append(front[k], b.pending...)
		b.gen, b.last = nil, 0
	}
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

// abandonMessages gives up every message that is not acknowledged: the session is over.
func (s *Session) abandonMessages(err error) {
	s.abandonRetained(err)
	segment := func(seg *segment) {
		for _, q := range seg.unqueue() {
			s.undelivered(&q, err)
		}
	}
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			for _, it := range g.out.items.all() {
				if it.seg != nil {
					segment(it.seg)
				}
			}
			for _, seg := range g.queue.segs.all() {
				segment(seg)
			}
		}
	}
	for i := range s.send.buckets {
		for j := range s.send.buckets[i].pending {
			s.undelivered(&s.send.buckets[i].pending[j], err)
		}
		s.send.buckets[i].pending = nil
	}
	for _, o := range s.bodies { // their placeholders may have been acknowledged long ago
		if o.Kind == LargeMessage {
			s.undelivered(o.envelope(), err)
		}
	}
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
		for _, l := range s.lanes {
			if l != nil && l.Up() {
				s.wake(l.current)
				return
			}
		}
	}
}
