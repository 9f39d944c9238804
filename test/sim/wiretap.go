package main

import (
	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/wire"
)

// traffic is the work that one end has put on the wire. It is read from the frames, so it does not depend on the session's records.
type traffic struct {
	ops      map[wire.OpID]bool
	messages map[uint64]bool // small ones, by their identity
	large    map[uint64]bool // large ones, by their size, since a chunk names nothing else that the application knows
	requests map[getRequest]wire.OpID

	// Of the latest write.
	replies  []wire.GetData
	verdicts []wire.OpID
}

// getRequest identifies a piece of a vectored get, whose number only the session knows.
type getRequest struct{ region, offset uint64 }

func newTraffic() traffic {
	return traffic{ops: make(map[wire.OpID]bool), messages: make(map[uint64]bool), large: make(map[uint64]bool),
		requests: make(map[getRequest]wire.OpID)}
}

// wiretap follows the frames in the write plans of one connection.
type wiretap struct {
	sums bool
	skip int // bytes at the start of the next plan that belong to frames already recorded
}

// record adds the frames that begin in the plan's first n bytes to t. It returns where the last of them ends.
func (tap *wiretap) record(t *traffic, plan *rma.Gather, n int) (end int) {
	t.replies, t.verdicts = t.replies[:0], t.verdicts[:0]
	r := planReader{bufs: plan.Bufs}
	r.discard(tap.skip)
	bundled := false
	for r.at < n {
		bundled = r.atSmallPut()
		if !tap.recordFrame(t, &r) { // a mutant has damaged the stream, which the receiver will report
			return n
		}
	}
	end = r.at
	for bundled && r.atSmallPut() { // consecutive small puts begin together (rule 1)
		tap.recordFrame(t, &r)
	}
	return end
}

// wrote records what a transport has accepted.
func (tap *wiretap) wrote(t *traffic, plan *rma.Gather, n int) { tap.skip = tap.record(t, plan, n) - n }

func (tap *wiretap) recordFrame(t *traffic, r *planReader) bool {
	head := r.read(wire.HeaderSize)
	h, err := wire.ParseHeader(head)
	if err != nil {
		return false
	}
	if tap.sums {
		r.discard(wire.SumSize)
	}
	switch h.Kind {
	case wire.KindBatch:
		t.addBatch(r.read(int(h.Body)))
	case wire.KindChunks: // the headers of a group, followed by all their payloads
		for heads := r.read(int(h.Body)); len(heads) >= wire.HeaderSize; heads = heads[wire.HeaderSize:] {
			member, _ := wire.ParseHeader(heads)
			t.addFrame(member, heads[:wire.HeaderSize], nil)
			r.discard(int(member.Body))
		}
	case wire.KindNotify, wire.KindPutPack, wire.KindGetList, wire.KindGetPack:
		t.addFrame(h, head, r.read(int(h.Body)))
	default:
		t.addFrame(h, head, nil)
		r.discard(int(h.Body))
	}
	return true
}

// addFrame records a frame of an operation or of a large message. Malformed frames are left to the receiver.
func (t *traffic) addFrame(h wire.Header, head, body []byte) {
	switch h.Kind {
	case wire.KindChunk:
		if f, err := wire.ParseChunk(h, head); err == nil {
			for i := range f.Ops() {
				t.ops[f.Op+wire.OpID(i)] = true
			}
		}
	case wire.KindPlaced:
		f, _ := wire.ParsePlaced(h, head)
		t.ops[f.Op] = true
	case wire.KindNotify:
		id, _, _ := wire.ParseNotify(h, head, body)
		t.ops[id] = true
	case wire.KindGetRequest:
		f, _ := wire.ParseGetRequest(h, head)
		t.ops[f.Op], t.requests[getRequest{f.Region, f.Offset}] = true, f.Op
	case wire.KindPutPack:
		f, _, _ := wire.ParsePutPack(h, head, body)
		t.ops[f.Op] = true
	case wire.KindGetList:
		f, ranges, _ := wire.ParseGetList(h, head, body)
		for i := range ranges.Len() {
			offset, _ := ranges.At(i)
			t.requests[getRequest{f.Region, offset}] = f.Op
		}
	case wire.KindGetPack:
		f, _ := wire.ParseGetPack(h, head, body)
		t.replies = append(t.replies, wire.GetData(f))
	case wire.KindGetData:
		f, _ := wire.ParseGetData(h, head)
		t.replies = append(t.replies, f)
	case wire.KindVerdict:
		f, _ := wire.ParseVerdict(h, head)
		t.verdicts = append(t.verdicts, f.Op)
	case wire.KindMessageChunk:
		f, _ := wire.ParseMessageChunk(h, head)
		t.large[f.Total] = true
	default: // other control frames and answers
	}
}

func (t *traffic) addBatch(body []byte) {
	for {
		rec, n, _ := wire.NextRecord(body)
		if n == 0 {
			return
		}
		if id, _, ok := messageIdentity(rec.Headers, rec.Payload); ok && rec.Tag == wire.TagMessage {
			t.messages[id] = true
		}
		body = body[n:]
	}
}

func (t *traffic) hasOp(k *work) bool {
	for _, p := range k.pieces {
		if k.kind == session.Get && t.requests[getRequest{k.region, p.Offset}] != 0 {
			return true
		}
	}
	return t.ops[k.op.ID]
}

func (t *traffic) hasMessage(m *sentMessage) bool {
	if m.size > wire.MaxInline || m.checkpoint {
		return t.large[uint64(m.size)]
	}
	return t.messages[m.id]
}

// planReader reads a plan's buffers as one stream.
type planReader struct {
	bufs   [][]byte
	offset int // in bufs[0]
	at     int // in the stream
}

// next returns up to n contiguous bytes, and none only at the end.
func (r *planReader) next(n int) []byte {
	for len(r.bufs) > 0 && r.offset == len(r.bufs[0]) {
		r.bufs, r.offset = r.bufs[1:], 0
	}
	if len(r.bufs) == 0 {
		return nil
	}
	b := r.bufs[0][r.offset:]
	b = b[:min(n, len(b))]
	r.offset, r.at = r.offset+len(b), r.at+len(b)
	return b
}

// read returns the next n bytes, or fewer at the end. It copies them only if they span buffers.
func (r *planReader) read(n int) []byte {
	b := r.next(n)
	for len(b) < n {
		more := r.next(n - len(b))
		if more == nil {
			break
		}
		b = append(b[:len(b):len(b)], more...)
	}
	return b
}

// maxSmallPut is the size up to which the session copies puts, and writes them as one unit.
const maxSmallPut = 2 << 10

// atSmallPut reports whether the next frame is a small put, or a row of them.
func (r *planReader) atSmallPut() bool {
	ahead := *r
	h, err := wire.ParseHeader(ahead.read(wire.HeaderSize))
	return err == nil && h.Kind == wire.KindChunk && (h.Body <= maxSmallPut || h.Row())
}

func (r *planReader) discard(n int) {
	for end := r.at + n; r.at < end && r.next(end-r.at) != nil; {
		continue
	}
}
