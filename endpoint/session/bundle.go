package session

import (
	"railyard/internal/base/mem"
	"railyard/wire"
)

// bundle is a run of small puts that are written together. The peer counts each as a frame, but here they share one plan entry and one
// item, which saves 10 to 20 % of the work per put.
type bundle struct {
	ops   []*Op
	acked int // how many of ops, from the first, are acknowledged
}

func (b *bundle) unacked() []*Op { return b.ops[b.acked:] }

// ack returns the next n puts, which the peer has applied.
func (b *bundle) ack(n int) []*Op {
	b.acked += n
	return b.ops[b.acked-n : b.acked]
}

// addToBundle plans a small put, with its payload in scratch.
func (p *writePlan) addToBundle(o *Op) {
	at, inRow := len(p.scratch), p.continuesRow(o)
	switch deferred := p.defersCopy(len(o.Data)); {
	case deferred && inRow:
		p.scratch = wire.ExtendRow(p.scratch, p.rowAt, o.Offset, len(o.Data))
		p.reserve(o, o.Data)
	case deferred:
		p.scratch = o.appendPutHeader(p.scratch, 0, len(o.Data), o.Unhurried)
		p.reserve(o, o.Data)
	case p.copyPut(o, inRow):
		p.sumFrame(at)
	default:
		p.g.s.ops.fault(o)
		return
	}
	if !inRow {
		p.rowAt = at
	}
	if p.bundle == nil {
		p.bundle, p.bundleAt = p.g.s.pool.getBundle(), at
	}
	p.bundle.ops = append(p.bundle.ops, o)
	o.take(smallOp)
	o.pinFrame()
}

// copyPut appends a put to scratch, and reports whether its source was readable.
func (p *writePlan) copyPut(o *Op, inRow bool) bool {
	return mem.Try(func() {
		if inRow {
			p.scratch = wire.AppendToRow(p.scratch, p.rowAt, o.Offset, o.Data)
		} else {
			p.scratch = append(o.appendPutHeader(p.scratch, 0, len(o.Data), o.Unhurried), o.Data...)
		}
	})
}

// continuesRow reports whether a put can share the header of the previous one. Such a row needs consecutive operation numbers, and the
// same region, size and options.
func (p *writePlan) continuesRow(o *Op) bool {
	if p.bundle == nil || p.g.sums || len(p.scratch)-p.rowAt > wire.MaxRow-smallOp {
		return false
	}
	prev := p.bundle.ops[len(p.bundle.ops)-1]
	return o.ID == prev.ID+1 && o.Region == prev.Region && o.Token == prev.Token && len(o.Data) == len(prev.Data) &&
		len(o.Data) > 0 && o.Unhurried == prev.Unhurried && o.plain() && prev.plain()
}

// closeBundle adds the entry for the puts collected so far.
func (p *writePlan) closeBundle() {
	if p.bundle == nil {
		return
	}
	size := len(p.scratch) - p.bundleAt
	p.addEntry(&planned{size: size,
		kind: wire.KindChunk, frames: uint32(len(p.bundle.ops)), bytes: uint32(size), puts: p.bundle})
	p.bundle = nil
}

// lookAhead is how many queued small operations are examined in one go. In a long queue each is a cache miss, and a short loop over
// several lets the CPU overlap the misses, which gains about 10 %.
const lookAhead = 16

// smallOpsThatFit returns how many of the next small operations fit both the plan and the lane's limits. Only puts are counted ahead:
// any other operation is admitted alone.
func (p *writePlan) smallOpsThatFit() (n int) {
	g := p.g
	if p.full() {
		return 0
	}
	chunks, bytes, space := g.out.chunks, int(g.out.inFlight), scratchSize-len(p.scratch)
	if p.bundle != nil {
		chunks, bytes = chunks+len(p.bundle.ops), bytes+len(p.scratch)-p.bundleAt
	}
	limit := g.out.bulk + g.out.messages + min(g.s.cfg.LaneBulk, g.lane.smallLimit())
	for _, o := range g.queue.small.peek(lookAhead) {
		switch {
		case space < wire.SummedHeader+smallOp || bytes >= limit || chunks >= maxChunksInFlight:
			return n
		case o.Kind != Put:
			return max(n, 1)
		case o.hasUnsent():
			size := g.headerSize() + len(o.Data)
			chunks, bytes, space = chunks+1, bytes+size, space-size
		}
		n++
	}
	return n
}
