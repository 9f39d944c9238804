package session

import (
	"fmt"

	"railyard/wire"
)

func protocolError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrProtocol, fmt.Sprintf(format, args...))
}

// appendAck encodes what has been applied, with the refusals that this stream has not carried yet. Where there are more than
// fit, the count stops before the first that does not (rule 2).
func (g *Generation) appendAck(b []byte) []byte {
	f := wire.Ack{Count: g.acks.applied, Seen: g.out.peerAck, Behind: g.s.recv.lag > maxLag/2}
	for _, r := range g.acks.refusals {
		if r.Frame <= g.acks.ackSent {
			continue
		}
		if r.Frame > g.acks.applied { // of the open read bracket
			break
		}
		if f.Refusals.Len() == wire.MaxRefusals {
			f.Count = r.Frame - 1
			break
		}
		f.Refusals = f.Refusals.Add(r)
	}
	g.acks.ackSent = f.Count
	g.lane.path.Received(uint64(g.acks.ackBytes))
	g.acks.ackNow = g.acks.applied != g.acks.ackSent || g.acks.ackNow && g.rx.parsed > 0 // the open read bracket may have asked for it
	g.acks.ackHeld, g.acks.ackAt, g.acks.ackBytes, g.acks.seenDue = false, 0, 0, false
	return f.Append(b)
}

// handleAck takes over how far the peer has got, refusals first.
func (g *Generation) handleAck(f wire.Ack) error {
	s := g.s
	g.acks.markSeen(f.Seen)
	if f.Count > g.out.sent && !g.tx.writing {
		return protocolError("ack of %d frames, but only %d were sent", f.Count, g.out.sent)
	}
	s.handleRefusals(g, f.Refusals)
	s.send.peerBehind = f.Behind
	g.out.peerAck = max(g.out.peerAck, f.Count)
	if f.Refusals.Len() > 0 { // told at once, ahead of further chunks: so the peer never keeps more than wire.MaxRefusals
		g.acks.seenDue = true
		s.wake(g)
	}
	if f.Count > g.out.acked { // not in advance: a Goodbye that another lane brings is no answer of this one
		g.health.answeredAt(s.now - min(s.now, g.lane.RoundTrip))
	}
	return g.advance(f.Count)
}

// markSeen: the peer has processed our acks up to count: their refusals need not be said again.
func (a *ackState) markSeen(count uint64) {
	if count <= a.seen {
		return
	}
	a.seen = count
	n := 0
	for n < len(a.refusals) && a.refusals[n].Frame <= count {
		n++
	}
	a.refusals = a.refusals[:copy(a.refusals, a.refusals[n:])]
}

// handleRefusals ends the operations that the peer refused.
func (s *Session) handleRefusals(g *Generation, list wire.Refusals) {
	for i := range list.Len() {
		r := list.At(i)
		o := s.origin.ops.get(r.Op)
		if o == nil || o.ended || r.Frame <= g.out.acked {
			continue
		}
		s.stats.Refused++
		if r.Code == wire.CodeRevoked {
			s.invalidateKey(o)
		}
		s.putRefused(o, r.Code)
	}
}

// ackable is how many frames the peer can have applied: the messages of a begun batch one by one, the last of them only
// when all of it is written.
func (g *Generation) ackable() uint64 {
	if g.tx.restFrames > 1 {
		return g.out.whole + uint64(g.tx.restFrames) - 1
	}
	return g.out.whole
}

// advance takes frames up to count off the generation: they are applied at the peer.
func (g *Generation) advance(count uint64) error {
	s := g.s
	if count > g.ackable() {
		if g.tx.writing {
			g.out.earlyAck = max(g.out.earlyAck, count)
			return nil
		}
		return protocolError("ack of %d frames, but only %d were fully written", count, g.ackable())
	}
	if count <= g.out.acked {
		return nil
	}
	inFlight, bulk := g.out.inFlight, g.out.bulk
	for g.out.acked < count {
		it := g.out.items.front()
		if it.seg != nil {
			g.ackSegment(it, count)
			continue
		}
		if it.puts != nil {
			g.ackPuts(it, count)
			continue
		}
		o := it.op
		g.out.acked++
		g.landedItem(it)
		g.out.items.drop()
		if o != nil {
			s.spent(o)
			s.progress(o)
		}
	}
	s.callers.answered()
	g.measure(inFlight, bulk)
	s.findWitnesses()
	s.route()
	if g.queue.offers.len() > 0 || g.queue.small.len() > 0 || g.queue.segs.len() > 0 {
		s.wakeInline(g, g.queue.brief())
	}
	return nil
}

// landedItem does the sums for a frame that is acknowledged.
func (g *Generation) landedItem(it *item) {
	g.out.inFlight -= uint64(it.bytes)
	g.out.ackedBytes += uint64(it.bytes)
	if it.bulk {
		g.out.bulk -= int(it.bytes)
	}
	switch it.kind {
	case wire.KindChunk:
		g.out.chunks -= int(it.frames)
	case wire.KindPlaced:
		g.out.chunks--
		g.card.acked++
	case wire.KindForget:
		g.s.origin.forgetting -= len(*it.forget)
	default:
	}
}

// ackSegment takes acknowledged messages off a segment, and the segment when all are.
func (g *Generation) ackSegment(it *item, count uint64) {
	k := min(uint64(it.frames), count-g.out.acked)
	seg, c := it.seg, it.seg.channel
	seg.acked += int(k)
	g.out.acked += k
	g.out.qAcked += k
	g.timeAcked()
	it.frames -= uint32(k)
	if it.frames == 0 {
		g.landedItem(it)
		g.out.items.drop()
		g.out.messages -= seg.size
		c.assigned -= seg.size
		c.early += seg.weight
	}
	g.s.release(c)
}

// ackEvery is after how many bytes an acknowledgement waits for nothing more; maxAckHold, at most, where a long operation is landing.
const (
	ackEvery   = 512 << 10
	maxAckHold = 2 << 20
)

// patience is for how many bytes an acknowledgement may wait for the rest of the payload: half the operation's.
func (l *landing) patience() int { return int(min(max(l.total/2, ackEvery), maxAckHold)) }

// ackDue decides when what was applied is acknowledged: at once if somebody waits for it, but with the next chunk where that has
// begun to arrive; else soon, in the hope of company.
func (g *Generation) ackDue() {
	s := g.s
	switch {
	case g.acks.ackNow && g.rx.land.left > 0 && g.acks.ackBytes < g.rx.land.patience() && !g.fenced:
		g.acks.ackHeld = true
		if g.acks.ackAt == 0 {
			g.acks.ackAt = s.now + s.cfg.AckDelay
			s.due = true
		}
	case g.acks.ackNow, g.acks.ackBytes >= ackEvery:
		g.ackAtOnce()
	case g.acks.ackAt == 0:
		g.acks.ackAt = s.now + s.cfg.AckDelay
		s.due = true
	}
}

func (g *Generation) ackAtOnce() {
	g.acks.ackNow, g.acks.ackHeld = true, false
	g.s.wakeInline(g, g.queue.brief())
}
