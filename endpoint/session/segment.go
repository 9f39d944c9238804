package session

import (
	"fmt"
	"slices"
	"time"

	"railyard/internal/feature"
	"railyard/wire"
)

// segment is a batch frame of one channel. It fits any lane until it is sealed for one.
//
// Invariant: released <= acked <= count; series, from first on, describes the messages that are not released.
type segment struct {
	channel *channel
	number  uint64      // of its first message, in the channel
	gen     *Generation // nil until it has a lane
	table   *Identity   // the table of names that its slots refer to
	at      time.Duration

	buf    []byte // room for the longest header, then the records
	size   int    // of the records, without definitions
	limit  int    // it takes messages while size is below this
	names  int    // the most that definitions can add
	weight uint64

	count, acked, released int
	series                 []series
	first                  int

	sealed bool
	begun  bool
	shared bool // its memory is referred to from elsewhere: not recycled
	summed bool // its checksums are made, or will be before it is used
}

// series describes consecutive messages with the same envelope. A large message is alone.
type series struct {
	n                   int
	target, sender, typ *Name
	large               *Op
	wave                uint64
	slots               [3]uint16
	system              bool
	strikes             uint8
}

const (
	// maxSegmentMessages bounds the messages of one batch.
	maxSegmentMessages = 1024
	// maxFreeSegments bounds a session's pool to what fills sockets of a few megabytes. An idle session keeps none.
	maxFreeSegments = 512
)

func (r *series) has(q *queued) bool {
	return r.target == q.target && r.sender == q.sender && r.typ == q.typ && r.wave == q.wave && r.system == q.system &&
		r.strikes == q.strikes && r.large == nil && q.large == nil
}

func (s *Session) newSegment(c *channel, number uint64) *segment {
	var seg *segment
	if n := len(s.pool.freeSegs); n > 0 {
		seg = s.pool.freeSegs[n-1]
		s.pool.freeSegs = s.pool.freeSegs[:n-1]
	} else {
		room := 4 << 10
		if c.unwritten >= segmentSize { // the last one was filled, and this one is likely to be
			room = segmentSize + 8<<10
		}
		seg = &segment{buf: make([]byte, 0, room)}
	}
	seg.buf = seg.buf[:wire.SummedHeader]
	seg.channel, seg.number, seg.table, seg.at, seg.limit = c, number, s.identity, s.now, segmentSize
	return seg
}

func (p *pools) freeSegment(seg *segment) {
	if seg.shared || len(p.freeSegs) >= maxFreeSegments {
		return
	}
	clear(seg.series)
	*seg = segment{buf: seg.buf, series: seg.series[:0]}
	p.freeSegs = append(p.freeSegs, seg)
}

// takes reports whether another message fits.
func (seg *segment) takes(s *Session) bool {
	return seg.size < seg.limit && seg.count < maxSegmentMessages && seg.names < wire.MaxBatchBody/2 && seg.table == s.identity
}

func (seg *segment) close() {
	if seg.channel.open == seg {
		seg.channel.open = nil
	}
}

func (n *Name) ref() wire.Ref {
	if n == nil {
		return wire.Ref{}
	}
	return wire.Ref{Slot: n.slot, Name: n.S}
}

// add appends a message, and returns its encoded size and its weight.
func (seg *segment) add(q *queued) (size int, weight uint64) {
	before := len(seg.buf)
	if q.large != nil {
		seg.appendPlaceholder(q)
	} else {
		seg.appendMessage(q)
	}
	if last := len(seg.series) - 1; last >= 0 && seg.series[last].has(q) {
		seg.series[last].n++
	} else {
		seg.startSeries(q)
	}
	size, weight = len(seg.buf)-before, q.weight()
	seg.count++
	seg.size += size
	seg.weight += weight
	return size, weight
}

func (seg *segment) appendMessage(q *queued) {
	var m wire.Message // no literal, as in Session.Send
	m.Target = q.target.ref()
	m.Sender = q.sender.ref()
	m.Type = q.typ.ref()
	m.System, m.Headers, m.Payload = q.system, q.headers, q.payload
	seg.buf = wire.AppendMessage(seg.buf, &m)
}

func (seg *segment) appendPlaceholder(q *queued) {
	seg.buf = wire.AppendPlaceholder(seg.buf, &wire.Placeholder{
		System: q.system, Target: q.target.ref(), Sender: q.sender.ref(), Type: q.typ.ref(), Headers: q.headers,
		ID: q.large.ID, Total: uint64(len(q.large.Data)),
	})
}

func (seg *segment) startSeries(q *queued) {
	target, sender, typ := q.target.ref(), q.sender.ref(), q.typ.ref()
	seg.series = append(seg.series, series{n: 1, target: q.target, sender: q.sender, typ: q.typ, large: q.large, wave: q.wave,
		slots: [3]uint16{target.Slot, sender.Slot, typ.Slot}, system: q.system, strikes: q.strikes})
	seg.names += len(target.Name) + len(sender.Name) + len(typ.Name)
}

// frame seals the segment for its generation, and returns the bytes to write. Segments must be sealed in the order of the stream.
func (seg *segment) frame() []byte {
	g := seg.gen
	start := wire.SummedHeader - g.head()
	if !seg.sealed {
		seg.sealed = true
		seg.close()
		g.queue.unplanned -= seg.size
		seg.buf = slices.Insert(seg.buf, wire.SummedHeader, g.queue.define(seg)...)
		head := wire.AppendBatchHeader(seg.buf[start:start])
		wire.PatchBatch(head, len(seg.buf)-wire.SummedHeader, seg.count)
		if g.s.Has(feature.Sequence) {
			wire.NumberBatch(head, seg.channel.id, seg.number, 2*g.out.messages >= g.lane.smallLimit())
		}
	}
	return seg.buf[start:len(seg.buf):len(seg.buf)]
}

// define returns definitions of the segment's names that this stream has not carried yet.
func (q *sendQueue) define(seg *segment) (records []byte) {
	if q.table != seg.table {
		q.table = seg.table
		clear(q.defined)
	}
	for i := range seg.series {
		r := &seg.series[i]
		for k, name := range [...]*Name{r.target, r.sender, r.typ} {
			if slot := r.slots[k]; slot != 0 && !q.isDefined(slot) {
				records = wire.AppendDefine(records, slot, name.S)
			}
		}
	}
	return records
}

// isDefined reports whether the peer knows the slot on this generation, and notes that from now on it does.
func (q *sendQueue) isDefined(slot uint16) bool {
	w := int(slot / 64)
	for w >= len(q.defined) {
		q.defined = append(q.defined, 0)
	}
	bit := uint64(1) << (slot % 64)
	known := q.defined[w]&bit != 0
	q.defined[w] |= bit
	return known
}

// unreleased decodes the messages that are not released. They alias the segment's memory.
func (seg *segment) unreleased() []queued {
	list := make([]queued, 0, seg.count-seg.released)
	b := seg.buf[wire.SummedHeader:]
	next := func() wire.Record {
		for {
			rec, n, err := wire.NextRecord(b)
			if n == 0 {
				panic(fmt.Sprintf("session: a record that was written here cannot be read: %v", err))
			}
			if b = b[n:]; rec.Counted() {
				return rec
			}
		}
	}
	for range seg.released {
		next()
	}
	for _, r := range seg.series[seg.first:] {
		for range min(r.n, cap(list)-len(list)) {
			rec := next()
			q := queued{target: r.target, sender: r.sender, typ: r.typ, system: r.system, strikes: r.strikes, wave: r.wave,
				headers: rec.Headers, payload: rec.Payload, large: r.large}
			if r.large != nil {
				q.headers = r.large.envelope().headers
			}
			list = append(list, q)
		}
	}
	return list
}
