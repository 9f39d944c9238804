package session

import (
	"time"

	"railyard/wire"
)

// spareLife is how long pools keeps memory at most. A busy session then allocates it again, which is little beside what it moves meanwhile.
const spareLife = 5 * time.Second

// Bounds on what pools keeps. That many segments fill sockets of a few megabytes.
const (
	maxFreeSegments = 512
	maxFreeStashes  = 64
	maxFreeBundles  = 64
	maxFreeReplies  = 256
	// maxSpareBytes bounds the buffers of large messages, and maxPoolBytes those and the segments together. A segment grows with its last
	// message, so their number alone would allow twice as much.
	maxSpareBytes = 16 << 20
	maxPoolBytes  = 20 << 20
)

// pools keeps memory for reuse, so that a busy session does not allocate. An idle session releases it.
//
// Invariant: nothing else refers to what is in here. bufferBytes is the capacity of buffers, and segmentBytes that of segments.
type pools struct {
	segments []*segment
	stashes  []*stash
	bundles  []*bundle
	replies  []*Op
	buffers  [][]byte

	bufferBytes, segmentBytes int
	renewedAt                 time.Duration
}

func (p *pools) release() { p.renew(p.renewedAt) }

// renew releases the memory, and starts another spareLife.
func (p *pools) renew(now time.Duration) { *p = pools{renewedAt: now} }

func (p *pools) expired(now time.Duration) bool { return now-p.renewedAt >= spareLife }

// takeLast removes and returns the last element of a free list, or nil.
func takeLast[T any](free *[]*T) *T {
	n := len(*free)
	if n == 0 {
		return nil
	}
	v := (*free)[n-1]
	(*free)[n-1] = nil // v may never return, and would stay reachable with all that it refers to
	*free = (*free)[:n-1]
	return v
}

// getSegment returns an empty segment. If its channel has a backlog, it is likely to fill up, so a new one gets the memory for its limit
// at once, and for a last message that exceeds that.
func (p *pools) getSegment(limit int, backlog bool) *segment {
	if seg := p.takeSegment(); seg != nil {
		return seg
	}
	if backlog {
		return &segment{buf: make([]byte, 0, limit+limit/6)}
	}
	return &segment{buf: make([]byte, 0, 4<<10)}
}

// takeSegment removes and returns a free segment, or nil.
func (p *pools) takeSegment() *segment {
	seg := takeLast(&p.segments)
	if seg != nil {
		p.segmentBytes -= cap(seg.buf)
	}
	return seg
}

func (p *pools) bytes() int { return p.bufferBytes + p.segmentBytes }

func (p *pools) putSegment(seg *segment) {
	if !seg.aliased && len(p.segments) < maxFreeSegments && p.bytes()+cap(seg.buf) <= maxPoolBytes {
		clear(seg.series)
		*seg = segment{buf: seg.buf, series: seg.series[:0]}
		p.segments = append(p.segments, seg)
		p.segmentBytes += cap(seg.buf)
	}
}

// getStash returns an empty stash for the messages from number first on.
func (p *pools) getStash(first uint64) *stash {
	st := takeLast(&p.stashes)
	if st == nil {
		st = new(stash)
	}
	st.first = first
	return st
}

func (p *pools) putStash(st *stash) {
	if len(p.stashes) < maxFreeStashes {
		clear(st.messages)
		*st = stash{messages: st.messages[:0], bytes: st.bytes[:0]}
		p.stashes = append(p.stashes, st)
	}
}

func (p *pools) getBundle() *bundle {
	if b := takeLast(&p.bundles); b != nil {
		return b
	}
	return new(bundle)
}

func (p *pools) putBundle(b *bundle) {
	if len(p.bundles) < maxFreeBundles {
		clear(b.ops)
		*b = bundle{ops: b.ops[:0]}
		p.bundles = append(p.bundles, b)
	}
}

// getReply returns a record for the reply to a get. The caller sets all its fields.
func (p *pools) getReply() *Op {
	if o := takeLast(&p.replies); o != nil {
		return o
	}
	return new(Op)
}

// putReply keeps the record of a completed reply, if nothing refers to it. It stays done, since its completer may still read its state.
func (p *pools) putReply(o *Op) {
	if o.Unused() && len(p.replies) < maxFreeReplies {
		o.Data, o.source, o.vector = nil, nil, nil
		p.replies = append(p.replies, o)
	}
}

// getBuffer returns n uninitialized bytes for a large message, or nil if no free buffer is between n and twice that.
func (p *pools) getBuffer(n int) []byte {
	for i, b := range p.buffers {
		if c := cap(b); c >= n && c/2 <= n {
			last := len(p.buffers) - 1
			p.buffers[i], p.buffers[last] = p.buffers[last], nil
			p.buffers = p.buffers[:last]
			p.bufferBytes -= c
			return b[:n]
		}
	}
	return nil
}

func (p *pools) putBuffer(b []byte) {
	if c := cap(b); c > wire.MaxInline && p.bufferBytes+c <= maxSpareBytes {
		p.buffers = append(p.buffers, b)
		p.bufferBytes += c
	}
	for p.bytes() > maxPoolBytes {
		p.takeSegment()
	}
}

// Buffer returns n uninitialized bytes for the payload of a large message (Message.Lent).
func (s *Session) Buffer(n int) []byte {
	if b := s.pool.getBuffer(n); b != nil {
		return b
	}
	return s.cfg.Memory(n)
}

// SpareBuffer is Buffer for a caller that would rather allocate without the lock: it returns nil if there is none to reuse.
func (s *Session) SpareBuffer(n int) []byte { return s.pool.getBuffer(n) }
