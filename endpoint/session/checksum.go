package session

import (
	"errors"

	"railyard/rma"
	"railyard/wire"
)

// This file handles connections whose frames carry checksums (rule 26). A header is verified before any field of it is used, and so is
// a body that is parsed from the read buffer. A payload that is read directly into its destination is verified there, and counts only
// if it is correct. A discarded payload is not verified.
//
// Small frames are summed as they are encoded. Payloads are summed without the lock: large ones by Gather.Seal and Scatter.Tally, small
// ones by Capture and Work.

// maxFreeCopies bounds the bytes that a generation keeps in writePlan.copies.
const maxFreeCopies = 4 << 20

// sumFrame inserts the checksums of the frame that fills scratch from at on, if there is one and the connection has checksums.
func (p *writePlan) sumFrame(at int) {
	if p.g.sums && at < len(p.scratch) {
		p.scratch = wire.InsertSums(p.scratch, at)
	}
}

// addSummed adds a large payload, whose header ends scratch, and leaves its checksum to Gather.Seal. The reply to a get is sent from a
// copy, because the application may write to its region between the checksum and the write.
func (p *writePlan) addSummed(o *Op, chunk span, payload []byte) {
	p.scratch = wire.AppendSums(p.scratch)
	sum := rma.Sum{Body: payload, Value: chunk.sum, Known: chunk.summed}
	owner := bufferOwner{op: o}
	if o.Kind == Serve {
		sum.Source, sum.Region, sum.Body = payload, o.source, p.newCopy(len(payload))
		owner.copied, p.hasCopies = sum.Body, true
	}
	p.flushScratch()
	headers := p.out.Bufs[len(p.out.Bufs)-1]
	sum.Head = headers[len(headers)-wire.SummedHeader:]
	p.addBuffer(sum.Body, owner)
	p.out.Sums = append(p.out.Sums, sum)
}

// sumSegment leaves the checksums of a sealed segment to Gather.Seal. They are stored in its header, so once is enough.
func (p *writePlan) sumSegment(seg *segment) {
	if !p.g.sums || seg.summed {
		return
	}
	seg.summed = true
	p.out.Sums = append(p.out.Sums, rma.Sum{Head: seg.buf[:wire.SummedHeader], Body: seg.buf[wire.SummedHeader:]})
}

// newCopy returns n bytes for a copy of the reply to a get.
func (p *writePlan) newCopy(n int) []byte {
	if k := len(p.copies); k > 0 {
		b := p.copies[k-1]
		p.copies = p.copies[:k-1]
		if cap(b) >= n {
			return b[:n]
		}
	}
	return make([]byte, n, max(n, p.g.s.cfg.MinChunk))
}

func (p *writePlan) recycleCopy(b []byte) {
	if b != nil && len(p.copies)*cap(b) < maxFreeCopies {
		p.copies = append(p.copies, b)
	}
}

// checkBody verifies a body that is in the read buffer.
func (r *frameReader) checkBody(k wire.Kind, want uint64, body []byte) error {
	if !r.g.sums {
		return nil
	}
	return wire.CheckBody(k, want, wire.Sum(0, body))
}

// needsWhole reports whether a frame is processed only once all of it is in the read buffer. Other frames are processed as they arrive.
func (r *frameReader) needsWhole(h wire.Header) bool {
	switch h.Kind {
	case wire.KindBatch:
		return r.g.sums
	case wire.KindChunk, wire.KindMessageChunk, wire.KindGetData:
		return r.g.sums && h.Body <= smallOp || h.Row()
	default:
		return true
	}
}

// countVerified returns how many frames at the front of b are whole and have correct checksums. It needs no lock.
func (r *frameReader) countVerified(b []byte) (n int) {
	for ; len(b) >= wire.SummedHeader; n++ {
		want, err := wire.CheckHead(b)
		if err != nil {
			break
		}
		h, err := wire.ParseHeader(b)
		b = b[wire.SummedHeader:]
		if err != nil || !r.needsWhole(h) || len(b) < int(h.Body) || r.checkBody(h.Kind, want, b[:h.Body]) != nil {
			break
		}
		b = b[h.Body:]
	}
	return n
}

// verify checks a payload that has been read into its destination.
func (l *landing) verify() error {
	if !l.summed || l.dst == nil {
		return nil
	}
	return wire.CheckBody(l.kind, l.want, l.landed.Sum)
}

// blamesFrame reports whether a read error is the fault of the next uncounted frame, so that sending it again may fail again (rule 4).
// A wrong checksum is the path's fault, except in a put, whose source the application may have changed after it was summed.
func blamesFrame(err error) bool {
	var sum *wire.SumError
	return !errors.As(err, &sum) || sum.Kind == wire.KindChunk
}
