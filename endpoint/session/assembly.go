package session

import (
	"cmp"
	"slices"

	"railyard/wire"
)

// hold keeps the order of one target while a large message to it is not whole: what comes behind waits here (rule 12).
//
// Invariant: while owner's bracket is open it alone takes from the queue, so that two readers never deliver
// to one target at a time.
type hold struct {
	target string
	owner  *Generation
	queue  []held
}

// held is a message behind a large one, or a large one's place.
type held struct {
	d   Delivery
	asm *assembly // nil: d is whole
}

// assembly is a large message that is being put together.
//
// Invariant: each byte of buf is written once before the message is whole, and never after: then it is the application's.
type assembly struct {
	id     wire.OpID
	buf    []byte
	got    uint64  // bytes that have landed
	pieces []piece // that have landed or are about to, in their order, no byte in two of them
	place  bool    // the placeholder has come
	hold   *hold   // where the place is; nil until its turn has come
}

// piece is a part of a large message.
type piece struct{ at, n uint64 }

func (a *assembly) whole() bool { return a.got == uint64(len(a.buf)) }

// minExtent bounds the pieces that a message may come in: one for so many bytes. Chunks have twice as many at least, and each may be
// sent in two parts where it is sent again.
const minExtent = smallOp / 2

// reserve notes a piece that begins to arrive. False: a part of it is there already, or is on its way, or there are too many.
func (a *assembly) reserve(p piece) bool {
	i, _ := slices.BinarySearchFunc(a.pieces, p.at, func(q piece, at uint64) int { return cmp.Compare(q.at, at) })
	before, after := i > 0 && a.pieces[i-1].at+a.pieces[i-1].n > p.at, i < len(a.pieces) && a.pieces[i].at < p.at+p.n
	if before || after || len(a.pieces) > len(a.buf)/minExtent {
		return false
	}
	a.pieces = slices.Insert(a.pieces, i, p)
	return true
}

// release takes a piece back that has not arrived whole: it will come again.
func (a *assembly) release(p piece) {
	if i := slices.Index(a.pieces, p); i >= 0 {
		a.pieces = slices.Delete(a.pieces, i, i+1)
	}
}

// parseRecord takes one record off the batch. False: more bytes are needed.
func (g *Generation) parseRecord(b []byte) (bool, error) {
	if g.pauseToDecode(b) {
		return false, nil
	}
	rec := &g.rx.rec
	n, err := rec.Read(b)
	if err != nil {
		return false, broken(err)
	}
	if n == 0 {
		if len(b) == g.rx.batch {
			return false, protocolError("a batch ends inside a record")
		}
		return false, nil
	}
	g.rx.r += n
	g.rx.batch -= n
	g.acks.ackBytes += n
	if rec.Counted() {
		if g.rx.batchN == 0 {
			return false, protocolError("batch has more messages than its header declares")
		}
		g.rx.batchN--
	}
	if g.rx.batch == 0 && g.rx.batchN != 0 {
		return false, protocolError("a batch ends %d messages short", g.rx.batchN)
	}
	switch rec.Tag {
	case wire.TagDefine:
		for int(rec.Slot) >= len(g.rx.defs) {
			g.rx.defs = append(g.rx.defs, nil)
		}
		g.rx.defs[rec.Slot] = g.s.peerName(rec.Name)
		return true, nil
	case wire.TagMessage:
		err = g.handleMessage(rec)
	default:
		err = g.handlePlaceholder(rec)
	}
	if err != nil {
		return false, err // it does not count: Rejected is about the frame behind the count
	}
	g.rx.parsed++
	return true, nil
}

// name resolves a reference of this stream.
func (g *Generation) name(r wire.RefView) (*Name, error) {
	switch {
	case r.Slot != 0:
		if int(r.Slot) >= len(g.rx.defs) || g.rx.defs[r.Slot] == nil {
			return nil, protocolError("a reference to name %d, which was not defined", r.Slot)
		}
		return g.rx.defs[r.Slot], nil
	case r.Inline != nil && g.Paused(): // the table needs the lock
		g.rx.pause.inline = true
		return Inline(string(r.Inline)), nil
	case r.Inline != nil:
		return g.s.recv.peerNames.known(r.Inline), nil
	default:
		return nil, nil
	}
}

// envelope takes over what messages and placeholders share.
func (g *Generation) envelope(d *Delivery, rec *wire.Record) (err error) {
	d.System, d.Headers = rec.System(), rec.Headers
	if d.Target, err = g.name(rec.Target); err != nil {
		return err
	}
	if d.Sender, err = g.name(rec.Sender); err != nil {
		return err
	}
	d.Type, err = g.name(rec.Type)
	return err
}

// charge says what a message costs; it is taken once the frame is accepted. A peer that uses more than it was granted breaks the protocol.
func (m *messageReceiver) charge(d *Delivery, payload uint64) error {
	if d.System {
		return nil
	}
	d.Cost = payload + uint64(len(d.Headers)) + MessageOverhead
	if m.received+d.Cost > m.grantSent {
		return protocolError("%d bytes of messages; only %d were granted", m.received+d.Cost, m.grantSent)
	}
	return nil
}

// handleMessage notes a message for delivery, where it will be read: there are many, and to copy one costs as much as to parse it.
func (g *Generation) handleMessage(rec *wire.Record) error {
	n := len(g.rx.deliver)
	g.rx.deliver = append(g.rx.deliver, Delivery{})
	d := &g.rx.deliver[n]
	d.Payload = rec.Payload
	var err error
	if rec.Again {
		d.System, d.Target, d.Sender, d.Type = rec.System(), g.rx.names[0], g.rx.names[1], g.rx.names[2]
	} else {
		err = g.envelope(d, rec)
		g.rx.names = [3]*Name{d.Target, d.Sender, d.Type}
	}
	due := false
	if err == nil {
		due, err = g.admitMessage(d)
	}
	if !due {
		*d = Delivery{}
		g.rx.deliver = g.rx.deliver[:n]
	}
	return err
}

// admitMessage charges a message to the window, and reports whether it is due. If not, it has been copied to wait for its turn.
func (g *Generation) admitMessage(d *Delivery) (bool, error) {
	s := g.s
	err := s.recv.charge(d, uint64(len(d.Payload)))
	due := err == nil && g.takeTurn()
	if err == nil && !due {
		err = g.stash(d, nil)
	}
	if err == nil {
		s.recv.received += d.Cost
		s.stats.MessagesReceived++
	}
	return due && !s.recv.withhold(d), err
}

// withhold takes a message that must wait behind a large one, or is void, and reports whether it did.
func (m *messageReceiver) withhold(d *Delivery) bool {
	if len(m.holds) > 0 {
		if h := m.holds[d.Target.S]; h != nil {
			d.Payload, d.Headers, d.Owned = clone(d.Payload), clone(d.Headers), true
			h.queue = append(h.queue, held{d: *d})
			return true
		}
	}
	return d.System && d.Target.S == voidTarget
}

func (g *Generation) handlePlaceholder(rec *wire.Record) error {
	s := g.s
	var d Delivery
	if err := g.envelope(&d, rec); err != nil {
		return err
	}
	if rec.Total > s.cfg.MaxMessage {
		return protocolError("a message of %d bytes; the limit is %d", rec.Total, s.cfg.MaxMessage)
	}
	if err := s.recv.charge(&d, rec.Total); err != nil {
		return err
	}
	a, err := s.assemble(rec.ID, rec.Total)
	if err != nil {
		return err
	}
	if a.place {
		return protocolError("a second placeholder of message %d", rec.ID)
	}
	if g.takeTurn() {
		g.holdPlace(&d, a)
	} else if err := g.stash(&d, a); err != nil {
		return err
	}
	a.place = true
	s.recv.received += d.Cost
	s.stats.MessagesReceived++
	return nil
}

// holdPlace puts a large message into the order of its target.
func (g *Generation) holdPlace(d *Delivery, a *assembly) {
	s := g.s
	d.Headers, d.Owned = clone(d.Headers), true
	h := s.recv.holds[d.Target.S]
	if h == nil {
		// What this bracket has for the target is delivered before anybody takes from the hold.
		h = &hold{target: d.Target.S, owner: g}
		g.rx.draining = append(g.rx.draining, h)
		s.recv.holds[d.Target.S] = h
	}
	a.hold = h
	h.queue = append(h.queue, held{d: *d, asm: a})
}

// nextDeliveries gives what is to be delivered now. When nothing is, the holds that this bracket kept to itself are
// free again, which may make their next messages ready.
func (g *Generation) nextDeliveries() []Delivery {
	if len(g.rx.deliver) == 0 && g.s.closed == nil {
		g.resumeOrder()
	}
	if len(g.rx.deliver) == 0 && len(g.rx.draining) > 0 && g.s.closed == nil {
		holds := g.rx.draining
		g.rx.draining = nil
		for _, h := range holds {
			h.owner = nil
			g.drain(h)
		}
	}
	return g.rx.deliver
}

// assemble gives the assembly of a large message, made at the first sign of it.
func (s *Session) assemble(id wire.OpID, total uint64) (*assembly, error) {
	if a := s.recv.assemblies[id]; a != nil {
		if uint64(len(a.buf)) != total {
			return nil, protocolError("message %d has %d bytes and then %d", id, len(a.buf), total)
		}
		return a, nil
	}
	if total > s.cfg.MaxMessage || s.recv.assembling+total > s.cfg.Window {
		return nil, protocolError("a message of %d bytes beside %d of others; the window is %d", total, s.recv.assembling, s.cfg.Window)
	}
	a := &assembly{id: id, buf: s.Buffer(int(total))}
	s.recv.assemblies[id] = a
	s.recv.assembling += total
	return a, nil
}

// pieceLanded counts a piece of a large message; when it is whole and has its place, it is delivered.
func (g *Generation) pieceLanded(a *assembly, n int) {
	a.got += uint64(n)
	if a.whole() && a.hold != nil && a.hold.owner == nil {
		g.drain(a.hold)
	}
}

// Held counts, for each target, the messages that wait behind a large one which is not whole. If the session
// ends first, their sender reports them as undelivered.
func (s *Session) Held() map[string]int {
	held := make(map[string]int, len(s.recv.holds))
	for target, h := range s.recv.holds {
		for i := range h.queue {
			if e := &h.queue[i]; e.asm == nil || e.asm.whole() {
				held[target]++
			}
		}
	}
	return held
}

// drain takes from the hold what is ready, and the hold away when it is empty.
func (g *Generation) drain(h *hold) {
	s := g.s
	n := 0
	for ; n < len(h.queue); n++ {
		e := &h.queue[n]
		if e.asm != nil {
			if !e.asm.whole() {
				break
			}
			e.d.Payload = e.asm.buf
			delete(s.recv.assemblies, e.asm.id)
			s.recv.assembling -= uint64(len(e.asm.buf))
		}
		g.rx.deliver = append(g.rx.deliver, e.d)
	}
	if n > 0 {
		clear(h.queue[:n]) // what follows stays where it is: a long queue must not be copied for each large message
		h.queue = h.queue[n:]
		h.owner = g
		g.rx.draining = append(g.rx.draining, h)
		return
	}
	if len(h.queue) == 0 {
		delete(s.recv.holds, h.target)
	}
}
