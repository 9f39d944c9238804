package session

import (
	"errors"

	"railyard/rma"
	"railyard/wire"
)

// This file: generations whose frames carry checksums (decision 0018). A header is verified before anything of it is believed;
// so is a body that is taken whole from the buffer. A payload that goes straight to memory is verified where it has landed, and counts
// only then. What is thrown away is not verified.
//
// Control frames are summed as they are encoded. Payloads are summed without the endpoint's lock: large ones by Gather.Seal and
// Scatter.Tally, small ones by Capture and Work.

// Terms is what holds for one connection.
type Terms struct {
	// Checksums: every frame carries them.
	Checksums bool
	// OneSided: the transport has a card that writes into the peer's memory. Its owner also calls Placed, PlaceFailed and
	// Drained, and answers MapWanted with Mapped.
	OneSided bool
	// Unlocked: the owner calls Capture after Fill, and Work and Resume while Paused, so that copies and checksums need no lock.
	Unlocked bool
	// Deprecated: Turns has no effect.
	Turns bool
}

// Checksums tells whether the generation's frames carry them.
func (g *Generation) Checksums() bool { return g.sums }

// head is the length of a frame's header, its sums among it.
func (g *Generation) head() int {
	if g.sums {
		return wire.SummedHeader
	}
	return wire.HeaderSize
}

// seal gives the frame that begins at scratch[at], if there is one, its sums.
func (g *Generation) seal(at int) {
	if g.sums && at < len(g.tx.scratch) {
		g.tx.scratch = wire.InsertSums(g.tx.scratch, at)
	}
}

// addSummed has the payload of a chunk summed once it is planned. Its header is what scratch ends with.
func (f *filler) addSummed(o *Op, p span, payload []byte) {
	g := f.g
	g.tx.scratch = wire.AppendSums(g.tx.scratch)
	x := rma.Sum{Body: payload, Value: p.sum, Known: p.summed}
	own := owner{op: o, region: o.region()}
	if o.Kind == Serve {
		x.Source, x.Region = payload, o.region()
		x.Body, own = g.copyOf(len(payload)), owner{op: o}
		own.copied, f.copied = x.Body, true
	}
	f.flush()
	run := f.out.Bufs[len(f.out.Bufs)-1]
	x.Head = run[len(run)-wire.SummedHeader:]
	f.add(x.Body, own)
	f.out.Sums = append(f.out.Sums, x)
}

// sumSegment has a batch summed, once: nothing is added to it any more.
func (f *filler) sumSegment(seg *segment) {
	if !f.g.sums || seg.summed {
		return
	}
	seg.summed = true
	f.out.Sums = append(f.out.Sums, rma.Sum{Head: seg.buf[:wire.SummedHeader], Body: seg.buf[wire.SummedHeader:]})
}

// learnSums takes over what Seal has found: the sums of chunks that may be planned again, and which answers are zeros.
func (tx *writeHalf) learnSums(out *rma.Gather) {
	for i := range tx.plan {
		p := &tx.plan[i]
		if p.sum == 0 {
			continue
		}
		x := &out.Sums[p.sum-1]
		if x.Source == nil {
			p.value, p.summed = x.Value, x.Known
		} else if x.Padded {
			p.op.padded = true
		}
	}
}

// maxFreeCopies bounds the bytes of copies of answers to gets that are kept to be used again.
const maxFreeCopies = 4 << 20

// copyOf gives memory for n bytes of an answer to a get.
func (g *Generation) copyOf(n int) []byte {
	if k := len(g.tx.copies); k > 0 {
		b := g.tx.copies[k-1]
		g.tx.copies = g.tx.copies[:k-1]
		if cap(b) >= n {
			return b[:n]
		}
	}
	return make([]byte, n, max(n, g.s.cfg.MinChunk))
}

func (tx *writeHalf) freeCopy(b []byte) {
	if b != nil && len(tx.copies)*cap(b) < maxFreeCopies {
		tx.copies = append(tx.copies, b)
	}
}

// checkBody verifies a body that is at hand.
func (g *Generation) checkBody(k wire.Kind, want uint64, body []byte) error {
	if !g.sums {
		return nil
	}
	return wire.CheckBody(k, want, wire.Sum(0, body))
}

// buffered tells whether a frame is taken only when all of it is in the buffer: what is in there is verified before it is used.
func (g *Generation) buffered(h wire.Header) bool {
	switch h.Kind {
	case wire.KindBatch:
		return g.sums
	case wire.KindChunk, wire.KindMessageChunk, wire.KindGetData:
		return g.sums && h.Body <= smallOp || h.Row()
	default:
		return true
	}
}

// verify compares a landed payload with its sum. What was thrown away has none.
func (l *landing) verify() error {
	if !l.summed || l.dst == nil {
		return nil
	}
	return wire.CheckBody(l.kind, l.want, l.landed.Sum)
}

// blamesFrame tells whether an error about what came is held against the first frame that does not count (rule 4). A wrong checksum is
// only where the frame's memory may have changed under way, which is an application's: that of a put. All else was
// summed in memory of the session's own, so it is the path.
func blamesFrame(err error) bool {
	var sum *wire.SumError
	return !errors.As(err, &sum) || sum.Kind == wire.KindChunk
}
