package sabotage

import (
	"slices"

	"railyard/wire"
)

// editor reads the frames of one connection. It keeps back a frame until all of it is there, except a chunk's
// payload, which passes as it comes.
//
// Invariant: every frame that goes in comes out, once, in its place; only contents change, and groups come out piece by piece.
type editor struct {
	saboteur *Saboteur
	kind     Kind
	names    map[uint16]string // slots as the stream has defined them

	buf     []byte // bytes of a frame that is not yet whole
	passing int    // bytes of a payload that pass
	heads   []byte // of a group, whose payloads come next: each goes in front of its own
	headed  bool   // one is, and its frame is not yet whole
	blind   bool   // the stream was not understood; from here on everything passes

	last   []byte     // double: the last numbered message, names spelled out
	lastIn wire.Batch // the header of its batch
}

// Edit implements cable.Editor.
func (e *editor) Edit(dst, src []byte) []byte {
	if e.blind {
		return append(dst, src...)
	}
	e.buf = append(e.buf, src...)
	in := e.buf
	for len(in) > 0 {
		if e.passing > 0 {
			n := min(e.passing, len(in))
			dst = append(dst, in[:n]...)
			in, e.passing = in[n:], e.passing-n
			continue
		}
		if len(e.heads) > 0 && !e.headed {
			in, e.heads, e.headed = slices.Concat(e.heads[:wire.HeaderSize], in), e.heads[wire.HeaderSize:], true
		}
		var n int
		if dst, n = e.frame(dst, in); n == 0 {
			break
		}
		in, e.headed = in[n:], false
	}
	if e.blind {
		dst, in = append(dst, in...), nil
	}
	e.buf = append(e.buf[:0], in...)
	return dst
}

// frame takes the frame at the start of in and appends what becomes of it. 0: more bytes are needed.
func (e *editor) frame(dst, in []byte) ([]byte, int) {
	if len(in) < wire.HeaderSize {
		return dst, 0
	}
	h, err := wire.ParseHeader(in[:wire.HeaderSize])
	if err != nil {
		e.blind = true
		return dst, 0
	}
	size := wire.HeaderSize + int(h.Body)
	switch h.Kind {
	case wire.KindChunk:
		if h.Row() {
			if len(in) < size {
				return dst, 0
			}
			return append(dst, in[:size]...), size
		}
		return e.chunk(dst, in, h)
	case wire.KindMessageChunk, wire.KindGetData:
		e.passing = int(h.Body)
		return append(dst, in[:wire.HeaderSize]...), wire.HeaderSize
	case wire.KindBatch:
		if len(in) < size {
			return dst, 0
		}
		return e.batch(dst, in[:size]), size
	case wire.KindChunks:
		if len(in) < size {
			return dst, 0
		}
		e.heads = slices.Clone(in[wire.HeaderSize:size])
		return dst, size
	default:
		if len(in) < size {
			return dst, 0
		}
		return append(dst, in[:size]...), size
	}
}

// chunk handles a piece of a put.
func (e *editor) chunk(dst, in []byte, h wire.Header) ([]byte, int) {
	f, err := wire.ParseChunk(h, in[:wire.HeaderSize])
	if err != nil {
		e.blind = true
		return dst, 0
	}
	start := wire.HeaderSize + min(int(f.Size), FillerPut)
	if e.kind == LateWrite && len(in) < start {
		return dst, 0
	}
	if e.kind != LateWrite || f.Position != 0 || f.Size < FillerPut {
		e.passing = int(h.Body)
		return append(dst, in[:wire.HeaderSize]...), wire.HeaderSize
	}
	data := in[wire.HeaderSize:start]
	e.passing = int(f.Size) - FillerPut
	if f.Notify {
		e.saboteur.remember(f.Region, f.Base, data)
		return append(dst, in[:start]...), start
	}
	if f.Total == FillerPut && e.saboteur.due() {
		if o, ok := e.saboteur.recall(f.Region); ok {
			f.Base = o.base
			e.saboteur.done()
			return append(f.Append(dst), o.data[:]...), start
		}
	}
	return append(dst, in[:start]...), start
}

// batch handles a whole frame of messages.
func (e *editor) batch(dst, frame []byte) []byte {
	b, ok := e.parse(frame)
	if !ok {
		e.blind = true
		return append(dst, frame...)
	}
	switch e.kind {
	case Drop:
		return append(dst, e.drop(b)...)
	case Double:
		return append(dst, e.double(b)...)
	case Reorder:
		return append(dst, e.reorder(b)...)
	case None, LateWrite:
	}
	return append(dst, frame...)
}

func (e *editor) drop(b *batch) []byte {
	for i := range b.records {
		if b.records[i].typ == e.saboteur.config.Numbered && e.saboteur.due() {
			m := b.records[i].message
			m.Target = wire.Ref{Name: "nobody"}
			e.saboteur.done()
			return b.replace(i, wire.AppendMessage(nil, &m))
		}
	}
	return b.frame
}

func (e *editor) double(b *batch) []byte {
	out, done := b.frame, false
	for i := range b.records {
		r := &b.records[i]
		switch {
		case r.typ == e.saboteur.config.Numbered:
			e.last, e.lastIn = wire.AppendMessage(e.last[:0], &r.message), b.head
		case r.typ == e.saboteur.config.Filler && len(e.last) > 0 && follows(b.head, e.lastIn) && !done && e.saboteur.due():
			e.saboteur.done()
			out, done = b.replace(i, e.last), true
		}
	}
	return out
}

// follows reports whether b, which came later on the connection, is also delivered later than a. Channels overtake each other, and a
// batch that is resent comes after its successors.
func follows(b, a wire.Batch) bool {
	return b.Channel == a.Channel && b.First >= a.First
}

// record is one record of a batch, its names spelled out.
type record struct {
	from, to int // in the frame
	typ      string
	message  wire.Message // of message records alone
}

// batch is a parsed frame of messages.
type batch struct {
	frame   []byte
	head    wire.Batch
	records []record
}

func (e *editor) parse(frame []byte) (*batch, bool) {
	h, err := wire.ParseHeader(frame[:wire.HeaderSize])
	if err != nil {
		return nil, false
	}
	head, err := wire.ParseBatch(h, frame[:wire.HeaderSize])
	if err != nil {
		return nil, false
	}
	b := &batch{frame: frame, head: head}
	for at := wire.HeaderSize; at < len(frame); {
		rec, n, err := wire.NextRecord(frame[at:])
		if err != nil || n == 0 {
			return nil, false
		}
		r := record{from: at, to: at + n}
		at += n
		switch rec.Tag {
		case wire.TagDefine:
			e.names[rec.Slot] = string(rec.Name)
		case wire.TagMessage:
			r.message = wire.Message{
				System: rec.System(), Target: e.spell(rec.Target), Sender: e.spell(rec.Sender),
				Type: e.spell(rec.Type), Headers: rec.Headers, Payload: rec.Payload,
			}
			r.typ = r.message.Type.Name
		case wire.TagPlaceholder:
		}
		b.records = append(b.records, r)
	}
	return b, true
}

// spell gives a reference by name, so that it means the same anywhere in the stream.
func (e *editor) spell(r wire.RefView) wire.Ref {
	if r.Slot != 0 {
		return wire.Ref{Name: e.names[r.Slot]}
	}
	return wire.Ref{Name: string(r.Inline)}
}

// replace gives the frame with another record in the place of one.
func (b *batch) replace(index int, with []byte) []byte {
	r := b.records[index]
	return b.patch(slices.Concat(b.frame[:r.from], with, b.frame[r.to:]))
}

func (b *batch) patch(frame []byte) []byte {
	wire.PatchBatch(frame, len(frame)-wire.HeaderSize, int(b.head.Count))
	return frame
}
