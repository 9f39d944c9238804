package session

import (
	"errors"
	"fmt"
	"time"

	"railyard/internal/mem"
	"railyard/rma"
	"railyard/wire"
)

// Delivery is one message for an actor of ours. Its slices are valid until Delivered is called.
type Delivery struct {
	Target, Sender, Type *Name // Sender may be nil
	System               bool
	Headers, Payload     []byte
	// Owned: Payload is nobody else's (a large message); it may be kept. Spent is for who has not kept it: it serves the next one.
	Owned, Spent bool
	// Cost is what Consumed gives back once the message has left our hands; 0 for system messages and notifications.
	Cost uint64
}

// landing is the payload that is being read.
type landing struct {
	kind   wire.Kind
	left   int    // bytes of the body still to come
	size   int    // bytes of the body
	dst    []byte // where they go; nil: discarded
	region *rma.Region
	id     wire.OpID
	op     *Op       // get: whose Data dst is
	asm    *assembly // a large message's piece
	piece  piece
	code   wire.Code // put: why it is refused
	notify bool
	later  bool  // nobody waits for its end
	ahead  bool  // its header came ahead of others' payloads
	bad    error // what was wrong with that header: said when its turn comes
	total  uint64
	final  bool
	pinned bool
	// summed: the payload is verified where it lands. It must sum to want.
	summed bool
	want   uint64
	landed rma.Landed
}

// whole is how many bytes there are in all, of which the payload is a part; 0: none lands.
func (l *landing) whole() uint64 { return max(l.total, uint64(l.size)) }

// spoil says that the payload will not count.
func (l *landing) spoil() {
	if l.asm != nil {
		l.asm.release(l.piece)
	}
}

// discardSize is how much of an unwanted payload is read in one call.
const discardSize = 64 << 10

// Want opens the bracket of a read call: where the next bytes go.
func (g *Generation) Want(now time.Duration, sc *rma.Scatter) error {
	s := g.s
	s.now = now
	if g.fenced || s.closed != nil {
		return ErrFenced
	}
	if g.rx.buf == nil {
		g.rx.buf = make([]byte, readBufferSize)
	}
	*sc = rma.Scatter{Soon: g.rx.soon}
	g.rx.reading = true
	if g.rx.plenty && g.rx.lent == nil && !g.rx.land.ahead {
		g.borrow()
	}
	if g.rx.land.left == 0 {
		if g.rx.r > 0 {
			g.rx.w = copy(g.rx.buf, g.rx.buf[g.rx.r:g.rx.w])
			g.rx.r = 0
		}
		sc.First = g.rx.buf[g.rx.w:]
		return nil
	}
	n := min(g.rx.land.left, s.cfg.MaxChunk)
	if dst := g.destination(&g.rx.land); dst != nil {
		sc.First, sc.Region = dst[:n], g.rx.land.region
		sc.Landed = g.rx.land.landed
	} else {
		n = min(n, discardSize)
		if len(g.rx.waste) < n {
			g.rx.waste = make([]byte, discardSize)
		}
		sc.First = g.rx.waste[:n]
	}
	if n == g.rx.land.left {
		g.rx.r, g.rx.w = 0, 0
		switch {
		case !g.planGroup(sc, n):
		case g.rx.land.ahead:
			sc.Then = g.rx.buf[:maxGroupHeaders]
		case g.rx.land.whole() > copiedOpSize: // exactly one header: the next payload, too, goes where it belongs
			sc.Then = g.rx.buf[:g.head()]
		default:
			sc.Then = g.rx.buf
		}
	}
	return nil
}

// Landing tells whether a part of a payload is still to come.
func (g *Generation) Landing() bool { return g.rx.land.left > 0 }

// destination says again where a payload goes: an operation canceled, or a region revoked, since the last
// read call takes no more of it.
func (g *Generation) destination(l *landing) []byte {
	if l.dst == nil {
		return nil
	}
	switch {
	case l.region != nil:
		if g.s.target.tombs[l.id] != nil {
			l.dst = nil
			g.s.stats.ChunksDiscarded++
		} else if l.region.Revoked() {
			l.dst, l.code = nil, wire.CodeRevoked
		}
	case l.op != nil:
		if l.op.ended {
			l.dst = nil
		} else {
			l.op.pins++
			l.pinned = true
		}
	}
	return l.dst
}

// Got closes the bracket of a read call: n bytes have come. Where it returns deliveries the bracket stays open until
// Delivered; an error that Got meets behind them is Delivered's.
func (g *Generation) Got(now time.Duration, sc *rma.Scatter, n int) ([]Delivery, error) {
	s := g.s
	s.now = now
	if !g.rx.reading {
		return nil, errors.New("session: Got without Want")
	}
	s.stats.BytesIn += uint64(n)
	g.lane.BytesIn += uint64(n)
	g.unpinLandings()
	if sc.Faulted {
		g.rx.land.fault(s)
	}
	g.rx.call = readCall{bytes: n, ackedBytes: g.out.ackedBytes, payload: g.rx.land.whole()}
	var err error
	if n > 0 {
		g.health.heard = now
		g.noteLag(n)
		err = g.take(n, sc)
		g.rx.plenty = g.rx.w >= readBufferSize
	}
	return g.proceed(err)
}

// proceed parses the buffer, unless the stream has already failed with err.
func (g *Generation) proceed(err error) ([]Delivery, error) {
	s, call := g.s, g.rx.call
	if err == nil && s.closed == nil { // what came after the end is nobody's: no ack will cover it
		err = g.parse()
	}
	if g.Paused() {
		return nil, nil
	}
	if err != nil {
		g.rx.err, g.rx.rejected = err, blamesFrame(err)
	}
	if g.rx.parsed > 0 {
		s.callers.answered()
	}
	d := g.nextDeliveries()
	if call.bytes > 0 {
		g.rx.soon = (g.rx.parsed > 0 || g.out.ackedBytes > call.ackedBytes) &&
			g.expectsMore(call.bytes, max(call.payload, g.rx.land.whole()), len(d) > 0)
	}
	if len(d) > 0 {
		return d, nil
	}
	return nil, g.closeRead(call.bytes == 0)
}

const (
	// pollMessageBytes is the traffic of messages one at a time: whoever is behind it waits for each answer, and the next one comes at once.
	pollMessageBytes = 4 << 10
	// pollOpBytes is that of operations of up to pollOpSize bytes, some at a time.
	pollOpBytes = 1 << 20
	pollOpSize  = 64 << 10
)

// expectsMore tells whether more is likely to come soon, behind n bytes that somebody has waited for, of operations of up to size bytes.
// Where a lot is under way, a reader that does not sleep would take the processor from those that fill and empty the lane.
func (g *Generation) expectsMore(n int, size uint64, messages bool) bool {
	if messages || g.out.queued > g.out.qAcked {
		return n <= pollMessageBytes && g.out.inFlight <= pollMessageBytes && g.out.bulk == 0 && g.rx.land.left == 0
	}
	answers := g.out.chunks == 0 // to gets, of which others are asked for as they come
	return size <= pollOpSize && g.out.inFlight <= pollOpBytes && (g.out.bulk == 0 || answers)
}

// take notes where n bytes went: the first of the landing payload, what is behind it in the buffer.
func (g *Generation) take(n int, sc *rma.Scatter) error {
	l := &g.rx.land
	if l.left == 0 {
		g.rx.w += n
		return nil
	}
	k := min(n, len(sc.First))
	switch {
	case sc.Lapsed:
		l.dst, l.code = nil, wire.CodeRevoked
	case l.dst != nil:
		l.dst, l.landed = l.dst[k:], sc.Landed
	}
	if l.left -= k; l.left > 0 {
		return nil
	}
	if err := g.landed(); err != nil {
		return err
	}
	n, err := g.advanceGroup(sc, n-k)
	g.rx.w += n
	return err
}

// Delivered says that what Got (or Delivered) returned has been delivered: it counts now. There may be more,
// that was held behind it.
func (g *Generation) Delivered(now time.Duration) ([]Delivery, error) {
	s := g.s
	s.now = now
	for i := range g.rx.deliver {
		if d := &g.rx.deliver[i]; d.Spent && d.Owned {
			s.pool.buffers.give(d.Payload)
		}
	}
	clear(g.rx.deliver)
	g.rx.deliver = g.rx.deliver[:0]
	if d := g.nextDeliveries(); len(d) > 0 {
		return d, nil
	}
	return nil, g.closeRead(false)
}

// closeRead ends the bracket: what was parsed is applied, and counts. dry: nothing was there to be read.
func (g *Generation) closeRead(dry bool) error {
	s := g.s
	g.rx.reading = false
	if g.rx.lent != nil {
		g.leave()
	}
	if g.rx.parsed > 0 {
		s.workAt = s.now
		g.acks.applied += g.rx.parsed
		g.rx.parsed = 0
		if len(s.target.tombs) > 0 {
			s.sweep()
		}
		g.ackDue()
	} else if g.acks.ackHeld && dry {
		g.ackAtOnce()
	}
	s.verdictsDue(g)
	if g.fenced {
		s.quietIfIdle(g)
	}
	err := g.rx.err
	g.rx.err = nil
	return err
}

// parse works off the buffer as far as whole units are there.
func (g *Generation) parse() error {
	g.s.parsing = true
	defer func() {
		g.s.parsing = false
		g.s.dispatchAnswers()
		g.rx.endRun()
		g.rx.rec = wire.Record{} // an idle generation keeps nobody's memory alive
	}()
	for g.rx.land.left == 0 {
		if g.rx.next.len() > 0 {
			if err := g.startNext(); err != nil {
				return err
			}
			continue
		}
		b := g.rx.buf[g.rx.r:g.rx.w]
		if g.rx.batch > 0 {
			ok, err := g.parseRecord(b[:min(len(b), g.rx.batch)])
			if err != nil {
				return err
			}
			if !ok {
				return nil
			}
			continue
		}
		if len(b) < g.head() {
			return nil
		}
		ok, err := g.parseFrame(b)
		if err != nil {
			return err
		}
		if !ok {
			return nil
		}
	}
	return nil
}

// parseFrame takes one header, and its body where that belongs to the header, off the buffer. False: more bytes are needed.
func (g *Generation) parseFrame(b []byte) (bool, error) {
	want, verified := uint64(0), g.rx.pause.verified > 0
	if g.sums && !verified {
		var err error
		if want, err = wire.CheckHead(b); err != nil {
			return false, err
		}
	}
	h, err := wire.ParseHeader(b)
	if err != nil {
		return false, broken(err)
	}
	head, body := b[:wire.HeaderSize], b[g.head():]
	whole := g.buffered(h)
	if whole {
		size := g.head() + int(h.Body)
		if h.Kind != wire.KindBatch && size > readBufferSize || h.Kind.Handshake() {
			return false, protocolError("unexpected %v frame of %d bytes", h.Kind, size)
		}
		if len(b) < size {
			g.rx.roomFor(size)
			return false, nil
		}
		body = b[g.head():size]
	}
	switch {
	case g.pauseBefore(h):
		return false, nil
	case verified:
		g.rx.pause.verified--
	case whole:
		if err := g.checkBody(h.Kind, want, body); err != nil {
			return false, err
		}
	}
	if h.Kind == wire.KindChunk && g.trySmallPuts(h, head, body) {
		return true, nil
	}
	g.rx.r += g.head()
	return g.handleFrame(h, head, body, want)
}

// handleFrame applies a frame whose header has been taken off the buffer. want is the checksum of its body.
func (g *Generation) handleFrame(h wire.Header, head, body []byte, want uint64) (bool, error) {
	switch h.Kind {
	case wire.KindBatch:
		f, err := wire.ParseBatch(h, head)
		if err != nil {
			return false, broken(err)
		}
		return true, g.batchIn(f)
	case wire.KindChunk, wire.KindMessageChunk, wire.KindGetData:
		if h.Row() {
			row, err := wire.ParseChunk(h, head)
			if err != nil {
				return false, broken(err)
			}
			return true, g.handleRow(&row)
		}
		if err := g.startLanding(h, head); err != nil {
			return false, err
		}
		if g.sums && !g.buffered(h) {
			g.rx.land.summed, g.rx.land.want, g.rx.land.landed.Payload = true, want, g.rx.land.dst
		}
		return true, g.takeBuffered()
	case wire.KindPlaced:
		return true, g.handlePlaced(h, head)
	case wire.KindChunks:
		g.rx.r += len(body)
		return true, g.handleGroup(h, head, body)
	default: // taken whole
	}
	g.rx.r += len(body)
	if h.Kind.Counted() {
		if err := g.handleCounted(h, head, body); err != nil {
			return false, err // it does not count: Rejected is about the frame behind the count
		}
		g.rx.parsed++
		return true, nil
	}
	return true, g.handleControl(h, head, body)
}

func broken(err error) error { return fmt.Errorf("%w: %w", ErrProtocol, err) }

// copy has b, what comes next of the payload, land.
func (l *landing) copy(s *Session, b []byte) {
	ok := mem.Try(func() {
		l.dst = l.dst[copy(l.dst, b):]
		l.landed.Add(len(b))
	})
	if !ok {
		l.fault(s)
	}
}

// takeBuffered takes what the buffer already has of a payload.
func (g *Generation) takeBuffered() error {
	if g.pauseToLand(min(g.rx.w-g.rx.r, g.rx.land.left)) {
		return nil
	}
	return g.copyBuffered()
}

// copyBuffered is takeBuffered without a pause.
func (g *Generation) copyBuffered() error {
	l := &g.rx.land
	have := g.rx.buf[g.rx.r:min(g.rx.w, g.rx.r+l.left)]
	if len(have) > 0 && l.dst != nil {
		switch {
		case l.region != nil:
			switch {
			case g.s.target.tombs[l.id] != nil:
				l.dst = nil
			case !l.region.Enter():
				l.dst, l.code = nil, wire.CodeRevoked
			default:
				l.copy(g.s, have)
				l.region.Leave()
			}
		case l.op != nil && l.op.ended: // during a pause
			l.dst = nil
		default:
			l.copy(g.s, have)
		}
	}
	g.rx.r += len(have)
	l.left -= len(have)
	if l.left > 0 {
		return nil
	}
	return g.landed()
}

// handleCounted applies the small counted frames.
func (g *Generation) handleCounted(h wire.Header, head, body []byte) error {
	s := g.s
	switch h.Kind {
	case wire.KindGetRequest:
		f, err := wire.ParseGetRequest(h, head)
		if err != nil {
			return broken(err)
		}
		g.acks.ackBytes += wire.HeaderSize
		return s.getIn(g, f)
	case wire.KindGetDone:
		f, err := wire.ParseGetDone(h, head)
		if err != nil {
			return broken(err)
		}
		return s.handleGetDone(f)
	case wire.KindNotify:
		op, rec, err := wire.ParseNotify(h, head, body)
		if err != nil {
			return broken(err)
		}
		g.acks.ackNow = g.acks.ackNow || h.Flags&wire.FlagUnhurried == 0
		return g.handleNotify(op, &rec)
	case wire.KindForget:
		f, err := wire.ParseForget(h, head, body)
		if err != nil {
			return broken(err)
		}
		for _, op := range f.Ops {
			delete(s.target.tracked, op)
		}
		return nil
	default:
		return protocolError("unexpected %v frame", h.Kind)
	}
}

// handleControl applies the uncounted frames.
func (g *Generation) handleControl(h wire.Header, head, body []byte) error {
	s := g.s
	switch h.Kind {
	case wire.KindBeat:
		f, err := wire.ParseBeat(h, head)
		if err != nil {
			return broken(err)
		}
		return g.handleBeat(s.now, f)
	case wire.KindAck:
		f, err := wire.ParseAck(h, head, body)
		if err != nil {
			return broken(err)
		}
		return g.handleAck(f)
	case wire.KindCredit:
		f, err := wire.ParseCredit(h, head)
		if err != nil {
			return broken(err)
		}
		if f.Granted == 0 {
			g.sampling.paddedAt = s.now
		}
		s.creditIn(f.Granted)
		return nil
	case wire.KindRetired:
		f, err := wire.ParseRetired(h, head, body)
		if err != nil {
			return broken(err)
		}
		return s.handleRetired(g, &f)
	case wire.KindCancel:
		f, err := wire.ParseCancel(h, head, body)
		if err != nil {
			return broken(err)
		}
		return g.handleCancel(f)
	case wire.KindVerdict:
		f, err := wire.ParseVerdict(h, head)
		if err != nil {
			return broken(err)
		}
		s.handleVerdict(f)
		return nil
	case wire.KindMap:
		f, err := wire.ParseMap(h, head)
		if err != nil {
			return broken(err)
		}
		return g.mapIn(f)
	case wire.KindMapped:
		f, err := wire.ParseMapped(h, head)
		if err != nil {
			return broken(err)
		}
		return g.mappedIn(f)
	case wire.KindGoodbye:
		f, err := wire.ParseGoodbye(h, head, body)
		if err != nil {
			return broken(err)
		}
		return s.handleGoodbye(f)
	default:
		return protocolError("unexpected %v frame", h.Kind)
	}
}

// handleGoodbye: the peer leaves; its final counts settle what was under way.
func (s *Session) handleGoodbye(f wire.Goodbye) error {
	for _, m := range f.Marks {
		if int(m.Rail) < len(s.lanes) && s.lanes[m.Rail] != nil {
			if g := s.lanes[m.Rail].Find(m.Generation); g != nil && m.Frame <= g.ackable() {
				if err := g.advance(m.Frame); err != nil {
					return err
				}
			}
		}
	}
	if !s.peerLeft { // it is said on every lane
		s.peerLeft = true
		s.effect(Effect{Kind: PeerLeft, Err: rma.ErrEndpointDown})
	}
	return nil
}
