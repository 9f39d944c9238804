package session

import (
	"railyard/internal/mem"
	"railyard/rma"
	"railyard/wire"
)

// tombstone says that an operation was canceled: nothing more of it is applied (rule 14).
type tombstone struct {
	marks   []wire.Mark // each generation's last frame of it
	waits   int         // read calls that were in progress on its memory
	verdict bool        // owed once waits is 0
}

// tracked is what the target keeps of an operation with a notification, until the initiator says Forget.
type tracked struct {
	applied, total uint64
	begun          bool // total is known
	empty          bool // the one empty chunk of an empty put has come
	notify         *Delivery
	decided        wire.Code // Canceled: never notified; OK with notified: told
	notified       bool
}

// trySmallPuts applies a put, or a row of them, that is whole in the buffer and that nothing special is to be done for: most small ones are
// such, and come by the hundred. False: nothing was done.
func (g *Generation) trySmallPuts(h wire.Header, head, behind []byte) bool {
	if len(g.s.target.tombs) > 0 {
		return false
	}
	puts := g.store(h, head, behind)
	if puts > 0 {
		g.stored(puts, g.head()+int(h.Body))
	}
	return puts > 0
}

// isPlainPut reports whether a frame is a small put without options, or a row of them.
func isPlainPut(h wire.Header) bool {
	return h.Kind == wire.KindChunk && (h.Flags == 0 && h.Body <= smallOp || h.Flags == wire.FlagRow)
}

// store copies a frame of plain puts to its region, and returns their number. It needs no lock. If it returns 0 the frame takes the
// general path, which may write a part of it again.
func (g *Generation) store(h wire.Header, head, behind []byte) int {
	if !isPlainPut(h) || len(behind) < int(h.Body) {
		return 0
	}
	f, err := wire.ParseChunk(h, head)
	if err != nil {
		return 0
	}
	region, stored := g.enter(&f), false
	if region == nil || !mem.Try(func() { stored = storeRow(region, &f, behind[:h.Body]) }) || !stored {
		return 0
	}
	return f.Ops()
}

// stored counts puts that store has applied, and takes their frames off the buffer.
func (g *Generation) stored(puts, bytes int) {
	g.rx.r += bytes
	g.rx.parsed += uint64(puts)
	g.acks.ackBytes += bytes
	g.acks.ackNow = true
}

// storeRow copies a small put, or a row of them, into the leased region. It stops at one that is out of bounds, and returns false.
func storeRow(region *rma.Region, f *wire.Chunk, body []byte) bool {
	each := uint64(f.Size)
	if f.Row {
		each = f.Total
	}
	for base, rest := f.Base+f.Position, body; ; {
		dst, ok := region.Slice(base, each)
		if !ok {
			return false
		}
		if rest = rest[copy(dst, rest):]; len(rest) == 0 {
			return true
		}
		base, rest = wire.NextInRow(rest)
	}
}

// handleRow applies a row put by put, where one of them is refused, canceled, or not waited for.
func (g *Generation) handleRow(row *wire.Chunk) error {
	one := *row
	one.Row, one.Size = false, uint32(row.Total)
	for i := range row.Ops() {
		if i > 0 {
			one.Op++
			one.Base, _ = wire.NextInRow(g.rx.buf[g.rx.r:])
			g.rx.r += wire.PlaceSize
		}
		g.rx.land = landing{kind: wire.KindChunk, left: int(one.Size), size: int(one.Size)}
		if err := g.rx.land.aim(g.s, &one); err != nil {
			return err
		}
		if err := g.copyBuffered(); err != nil {
			return err
		}
	}
	return nil
}

// run is the region that small puts go to, one after the other. From the first of them, which has proved its key, until the reader is
// through with its buffer or meets another key, the lease is kept: to take it for each costs more than to copy a few bytes.
type run struct {
	region *rma.Region // nil: none
	id     uint64
	token  wire.Token
}

// enter gives the region of a small put, its lease taken; nil: it is not to be touched.
func (g *Generation) enter(f *wire.Chunk) *rma.Region {
	if r := &g.rx.run; r.region != nil && r.id == f.Region && r.token == f.Token && uint64(f.Size) == f.Total {
		return r.region
	}
	g.rx.endRun()
	region, code := g.s.regions.Check(rma.Claim{Region: f.Region, Token: f.Token, Want: rma.RemoteWrite, Offset: f.Base, Length: f.Total})
	if code != wire.CodeOK || !region.Enter() {
		return nil
	}
	g.rx.run = run{region: region, id: f.Region, token: f.Token}
	return region
}

func (rx *readHalf) endRun() {
	if rx.run.region != nil {
		rx.run.region.Leave()
		rx.run = run{}
	}
}

// startLanding decides where the payload of a chunk goes.
func (g *Generation) startLanding(h wire.Header, head []byte) error {
	s := g.s
	l := landing{kind: h.Kind, left: int(h.Body), size: int(h.Body)}
	switch h.Kind {
	case wire.KindChunk:
		f, err := wire.ParseChunk(h, head)
		if err != nil {
			return broken(err)
		}
		if err := l.aim(s, &f); err != nil {
			return err
		}
	case wire.KindMessageChunk:
		f, err := wire.ParseMessageChunk(h, head)
		if err != nil {
			return broken(err)
		}
		if l.asm, err = s.assemble(f.ID, f.Total); err != nil {
			return err
		}
		l.piece = piece{f.Position, uint64(f.Size)}
		if !l.asm.reserve(l.piece) {
			return protocolError("%d bytes at %d of message %d overlap earlier data or are too fragmented", f.Size, f.Position, f.ID)
		}
		l.dst = l.asm.buf[f.Position : f.Position+uint64(f.Size)]
	default:
		f, err := wire.ParseGetData(h, head)
		if err != nil {
			return broken(err)
		}
		l.id, l.final, l.total = f.Op, f.Final, f.Total
		if o := s.origin.ops.get(f.Op); o != nil && o.Kind == Get && !o.ended {
			if f.Total != uint64(len(o.Data)) {
				return protocolError("get %d of %d bytes has a response of %d", f.Op, len(o.Data), f.Total)
			}
			l.op, l.dst = o, o.Data[f.Position:f.Position+uint64(f.Size)]
		}
	}
	g.rx.land = l
	return nil
}

// aim decides where a piece of a put goes.
func (l *landing) aim(s *Session, f *wire.Chunk) error {
	l.id, l.notify, l.later, l.total = f.Op, f.Notify, f.Unhurried, f.Total
	if f.Notify {
		if err := s.trackable(f.Op); err != nil {
			return err
		}
	}
	if s.target.tombs[f.Op] == nil {
		l.region, l.code = s.regions.Check(rma.Claim{Region: f.Region, Token: f.Token, Want: rma.RemoteWrite,
			Offset: f.Base, Length: f.Total})
	}
	if l.region != nil {
		l.dst, _ = l.region.Slice(f.Base+f.Position, uint64(f.Size))
	}
	return nil
}

// landed counts a chunk whose payload is in place, or has been discarded.
func (g *Generation) landed() error {
	s := g.s
	l := g.rx.land
	g.rx.land = landing{}
	if err := l.verify(); err != nil {
		l.spoil()
		return err
	}
	g.rx.parsed++
	g.acks.ackBytes += wire.HeaderSize + l.size
	unawaited := l.later || l.final && g.acks.ackBytes < 2*s.cfg.MinChunk // with more, the peer may run out of window
	g.acks.ackNow = g.acks.ackNow || !unawaited
	switch {
	case l.kind == wire.KindMessageChunk:
		g.pieceLanded(l.asm, l.size)
	case l.kind == wire.KindGetData:
		if o := l.op; o != nil && !o.ended {
			o.next += uint64(l.size)
			if l.final {
				o.verdict = true
				g.rx.call.answers++
			}
			s.finishGetIfComplete(o)
		} else if l.final {
			s.handleLateResult(l.id)
		}
	case s.target.tombs[l.id] != nil:
	case l.code != wire.CodeOK:
		if len(g.acks.refusals) == wire.MaxRefusals {
			return protocolError("more than %d unacknowledged put refusals", wire.MaxRefusals)
		}
		g.acks.refusals = append(g.acks.refusals, wire.Refusal{Frame: g.acks.applied + g.rx.parsed, Op: l.id, Code: l.code})
		delete(s.target.tracked, l.id)
	case l.notify:
		if t := s.track(l.id); t != nil {
			t.applied += uint64(l.size)
			t.total, t.begun, t.empty = l.total, true, l.total == 0
			g.notifyIfWhole(t)
		}
	}
	return nil
}

// trackable tells whether a record of the operation can be kept: the peer has MaxOpen at the most, those included that it
// has given up.
func (s *Session) trackable(id wire.OpID) error {
	if len(s.target.tracked) >= s.cfg.PeerMaxOpen && s.target.tracked[id] == nil {
		return protocolError("more than %d operations with notifications", s.cfg.PeerMaxOpen)
	}
	return nil
}

// track gives the record of an operation with a notification.
func (s *Session) track(id wire.OpID) *tracked {
	t := s.target.tracked[id]
	if t == nil {
		t = &tracked{}
		s.target.tracked[id] = t
	}
	return t
}

// handleNotify takes the message that is due when the operation's last byte is applied (rule 16).
func (g *Generation) handleNotify(id wire.OpID, rec *wire.Record) error {
	s := g.s
	if err := s.trackable(id); err != nil {
		return err
	}
	var d Delivery
	if err := g.envelope(&d, rec); err != nil {
		return err
	}
	d.Payload, d.Headers, d.Owned = clone(rec.Payload), clone(rec.Headers), true
	if s.target.tombs[id] != nil {
		return nil
	}
	t := s.track(id)
	if t.notify != nil || t.notified {
		return protocolError("a second notification for operation %d", id)
	}
	if t.decided == wire.CodeCanceled {
		return nil
	}
	t.notify = &d
	g.notifyIfWhole(t)
	return nil
}

func (g *Generation) notifyIfWhole(t *tracked) {
	if t.notify == nil || !t.begun || t.applied != t.total || t.decided == wire.CodeCanceled {
		return
	}
	t.notified = true
	g.rx.deliver = append(g.rx.deliver, *t.notify)
	t.notify = nil
}

// handleCancel sets the tombstone and answers with the verdict, once no read call is in progress on the memory.
func (g *Generation) handleCancel(f wire.Cancel) error {
	s := g.s
	if t := s.target.tracked[f.Op]; t != nil {
		if t.notified {
			g.sendControl(control{verdict: &wire.Verdict{Op: f.Op, Code: wire.CodeOK}})
			return nil
		}
		t.decided, t.notify = wire.CodeCanceled, nil
	}
	t := s.target.tombs[f.Op]
	if t == nil {
		t = &tombstone{marks: f.Marks}
		s.awaitReads(g, f.Op, t)
		if s.passed(t) { // a Cancel that was said again, and comes late: nothing is to be kept of it
			s.sayVerdict(f.Op, t)
			return nil
		}
		if len(s.target.tombs) >= s.cfg.PeerMaxOpen {
			return protocolError("more than %d canceled operations", s.cfg.PeerMaxOpen)
		}
		s.target.tombs[f.Op] = t
	}
	t.verdict = true
	if t.waits == 0 {
		s.sayVerdict(f.Op, t)
	}
	return nil
}

// awaitReads has a tombstone wait for the read calls that are in progress on the operation's memory. On the generation from
// that its Cancel came on there is none.
func (s *Session) awaitReads(from *Generation, id wire.OpID, t *tombstone) {
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if g.rx.reading && g != from && g.lands(id) {
				t.waits++
				g.rx.awaited = append(g.rx.awaited, id)
			}
		}
	}
}

func (s *Session) sayVerdict(id wire.OpID, t *tombstone) {
	t.verdict = false
	v := &wire.Verdict{Op: id, Code: wire.CodeCanceled}
	s.broadcast(control{verdict: v})
	if s.passed(t) {
		delete(s.target.tombs, id)
	}
}

// verdictsDue: the read call that some verdicts waited for has ended.
func (s *Session) verdictsDue(g *Generation) {
	for _, id := range g.rx.awaited {
		t := s.target.tombs[id]
		if t == nil {
			continue
		}
		if t.waits--; t.waits == 0 && t.verdict {
			s.sayVerdict(id, t)
		}
	}
	g.rx.awaited = g.rx.awaited[:0]
}

// passed tells whether every generation that carried the operation is past its last frame, or cut off.
func (s *Session) passed(t *tombstone) bool {
	if t.waits > 0 {
		return false
	}
	for _, m := range t.marks {
		if int(m.Rail) >= len(s.lanes) || s.lanes[m.Rail] == nil {
			continue
		}
		l := s.lanes[m.Rail]
		g := l.Find(m.Generation)
		if g == nil {
			if l.awaits(m.Generation) { // its frames may still come
				return false
			}
			continue
		}
		if !g.quiet && g.acks.applied < m.Frame {
			return false
		}
	}
	return true
}

// sweep drops the tombstones that nothing can meet any more.
func (s *Session) sweep() {
	for id, t := range s.target.tombs {
		if !t.verdict && s.passed(t) {
			delete(s.target.tombs, id)
		}
	}
}
