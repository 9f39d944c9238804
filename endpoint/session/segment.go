package session

import (
	"fmt"

	"railyard/wire"
)

// segment is a batch frame being filled, and what it needs to be sent again elsewhere.
//
// Invariant: series, from first on, stand for the last messages in buf: those before them are acknowledged.
type segment struct {
	buf    []byte // header and records
	start  int    // where the records begin
	count  int    // messages in buf
	series []series
	first  int
	base   uint64 // number of its first frame, once it is begun
	sealed bool   // planned: nothing is added any more
	shared bool   // its memory is referred to from elsewhere: not recycled
	summed bool   // its checksums are made, or will be before it is used
}

// series stands for messages that follow each other and have in common what is here. A large one is alone.
type series struct {
	n                   uint64
	target, sender, typ *Name
	large               *Op
	wave                uint64
	system              bool
	strikes             uint8
}

func (r *series) has(q *queued) bool {
	return r.target == q.target && r.sender == q.sender && r.typ == q.typ && r.wave == q.wave && r.system == q.system &&
		r.strikes == q.strikes && r.large == nil && q.large == nil
}

// note remembers the message whose record was just written.
func (seg *segment) note(q *queued) {
	seg.count++
	if last := len(seg.series) - 1; last >= 0 && seg.series[last].has(q) {
		seg.series[last].n++
		return
	}
	seg.series = append(seg.series, series{n: 1, target: q.target, sender: q.sender, typ: q.typ, large: q.large, wave: q.wave,
		system: q.system, strikes: q.strikes})
}

// unqueue turns the messages that are not acknowledged back into ones that are on no lane. The segment's memory stays in use.
func (seg *segment) unqueue() []queued {
	seg.shared = true
	acked := seg.count
	for _, r := range seg.series[seg.first:] {
		acked -= int(r.n)
	}
	list := make([]queued, 0, seg.count-acked)
	b := seg.buf[seg.start:]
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
	for range acked {
		next()
	}
	for _, r := range seg.series[seg.first:] {
		for range r.n {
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

// openSegment gives the segment that takes the next message, making a new one when the last is full.
func (g *Generation) openSegment(s *Session) *segment {
	if n := g.queue.segs.len(); n > 0 {
		seg := *g.queue.segs.at(n - 1)
		if !seg.sealed && len(seg.buf) < segmentSize && seg.count < maxBatch {
			return seg
		}
	}
	var seg *segment
	if n := len(s.pool.freeSegs); n > 0 {
		seg = s.pool.freeSegs[n-1]
		s.pool.freeSegs = s.pool.freeSegs[:n-1]
	} else {
		room := 4 << 10
		if g.queue.segs.len() > 0 { // the last one has been filled, and this one is likely to be
			room = segmentSize + 8<<10
		}
		seg = &segment{buf: make([]byte, 0, room)}
	}
	seg.buf = wire.AppendBatchHeader(seg.buf[:0])
	if g.sums {
		seg.buf = wire.AppendSums(seg.buf)
	}
	seg.start = len(seg.buf)
	g.queue.segs.push(seg)
	return seg
}

// maxBatch bounds the messages of one batch.
const maxBatch = 1024

// maxFreeSegments bounds the recycled batch buffers of a session: as many as are under way where sockets hold some megabytes. One that
// is idle keeps none.
const maxFreeSegments = 512

func (p *pools) freeSegment(seg *segment) {
	if seg.shared || len(p.freeSegs) >= maxFreeSegments {
		return
	}
	clear(seg.series)
	*seg = segment{buf: seg.buf, series: seg.series[:0]}
	p.freeSegs = append(p.freeSegs, seg)
}
