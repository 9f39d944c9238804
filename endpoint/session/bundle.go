package session

import (
	"railyard/internal/mem"
	"railyard/wire"
)

// This file: small puts that go out together. To the peer each is a frame of its own; here they are one entry of the plan and one item
// under way, which is a tenth less work, and a fifth less where very many are open.

// bundle is small puts that follow each other on a generation.
type bundle struct {
	ops   []*Op
	acked int // of them, from the first on
}

// open is those that are not acknowledged.
func (b *bundle) open() []*Op { return b.ops[b.acked:] }

// addToBundle copies a small put behind its header.
func (f *filler) addToBundle(o *Op) {
	g := f.g
	at, more := len(g.tx.scratch), f.continues(o)
	switch deferred := g.defers(len(o.Data)); {
	case deferred && more:
		g.tx.scratch = wire.ExtendRow(g.tx.scratch, f.rowAt, o.Offset, len(o.Data))
		f.reserve(o, o.Data)
	case deferred:
		g.tx.scratch = g.tx.appendChunk(o, 0, len(o.Data))
		f.reserve(o, o.Data)
	case f.copyPut(o, more):
		g.seal(at)
	default:
		g.s.fault(o)
		return
	}
	if !more {
		f.rowAt = at
	}
	if f.puts == nil {
		f.puts, f.putsAt = g.s.pool.spareBundle(), at
	}
	f.puts.ops = append(f.puts.ops, o)
	o.take(smallOp)
	o.pins++
	o.out++
}

// copyPut appends a put to scratch, and reports whether its source was readable.
func (f *filler) copyPut(o *Op, toRow bool) bool {
	tx := &f.g.tx
	return mem.Try(func() {
		if toRow {
			tx.scratch = wire.AppendToRow(tx.scratch, f.rowAt, o.Offset, o.Data)
		} else {
			tx.scratch = append(tx.appendChunk(o, 0, len(o.Data)), o.Data...)
		}
	})
}

// continues tells whether a put has the number behind that of the one before it, and its key and size: then the two are one frame, a row.
func (f *filler) continues(o *Op) bool {
	if f.puts == nil || f.g.sums || len(f.g.tx.scratch)-f.rowAt > wire.MaxRow-smallOp {
		return false
	}
	before := f.puts.ops[len(f.puts.ops)-1]
	return o.ID == before.ID+1 && o.Region == before.Region && o.Token == before.Token && len(o.Data) == len(before.Data) &&
		len(o.Data) > 0 && o.Unhurried == before.Unhurried && o.plain() && before.plain()
}

// plain tells that there is nothing to the put but its bytes.
func (o *Op) plain() bool { return o.Notify == nil && o.setbacks == nil }

// closeBundle plans the puts that were taken.
func (f *filler) closeBundle() {
	if f.puts == nil {
		return
	}
	size := len(f.g.tx.scratch) - f.putsAt
	f.entry(&planned{size: size, item: item{
		kind: wire.KindChunk, frames: uint32(len(f.puts.ops)), bytes: uint32(size), puts: f.puts,
	}})
	f.puts = nil
}

// lookAhead is how many small operations are looked at together.
const lookAhead = 16

// fitting gives how many of the next small operations the plan and the lane take, lookAhead at most; what is no put goes by itself. Where
// very many wait they are in no cache, and to look at some in a row has the processor fetch them side by side: a tenth more puts.
func (f *filler) fitting() (n int) {
	g := f.g
	if f.full() {
		return 0
	}
	chunks, bytes, room := g.out.chunks, int(g.out.inFlight), scratchSize-len(g.tx.scratch)
	if f.puts != nil {
		chunks, bytes = chunks+len(f.puts.ops), bytes+len(g.tx.scratch)-f.putsAt
	}
	limit := min(g.s.cfg.LaneBulk, g.out.bulk+g.out.messages+g.lane.smallLimit())
	for _, o := range g.queue.small.next(lookAhead) {
		switch {
		case room < wire.SummedHeader+smallOp || bytes >= limit || chunks >= maxChunksInFlight:
			return n
		case o.Kind != Put:
			return max(n, 1)
		case o.unsent():
			size := g.head() + len(o.Data)
			chunks, bytes, room = chunks+1, bytes+size, room-size
		}
		n++
	}
	return n
}

// ackPuts takes acknowledged puts off a bundle, and the bundle when all are.
func (g *Generation) ackPuts(it *item, count uint64) {
	s, b := g.s, it.puts
	landed := b.open()[:min(uint64(it.frames), count-g.out.acked)]
	these := item{kind: wire.KindChunk, frames: uint32(len(landed))}
	these.bytes = uint32(uint64(it.bytes) * uint64(these.frames) / uint64(it.frames))
	b.acked += len(landed)
	g.out.acked += uint64(len(landed))
	it.frames -= these.frames
	it.bytes -= these.bytes
	g.landedItem(&these)
	for _, o := range landed {
		s.putLanded(o)
	}
	if it.frames == 0 {
		g.out.items.drop()
		s.pool.freeBundle(b)
	}
}

// putLanded ends a small put that the peer has applied. Most have nothing to them that needs a closer look.
func (s *Session) putLanded(o *Op) {
	if o.out > 1 || o.pins > 0 || o.ended || o.canceling || o.setbacks != nil || o.Notify != nil {
		s.spent(o)
		s.progress(o)
		return
	}
	o.out, o.ended, o.done = 0, true, true
	s.origin.ops.remove(o)
	s.report(o, nil)
}

// maxFreeBundles bounds those that a session keeps for the next puts. One that is idle keeps none.
const maxFreeBundles = 64

func (p *pools) spareBundle() *bundle {
	k := len(p.freeBundles) - 1
	if k < 0 {
		return new(bundle)
	}
	b := p.freeBundles[k]
	p.freeBundles = p.freeBundles[:k]
	return b
}

func (p *pools) freeBundle(b *bundle) {
	if len(p.freeBundles) < maxFreeBundles {
		clear(b.ops)
		b.ops, b.acked = b.ops[:0], 0
		p.freeBundles = append(p.freeBundles, b)
	}
}
