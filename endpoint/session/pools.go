package session

import "railyard/wire"

// buffers keep the memory of large messages that are done with for the next ones: to make a megabyte anew costs as much as to send it.
// A session that is idle keeps none.
//
// Invariant: nobody else refers to what is in free; size is the sum of its capacities, at most maxSpareBytes.
type buffers struct {
	free [][]byte
	size int
}

const maxSpareBytes = 16 << 20

// take gives n bytes, which hold anything; nil: there are none.
func (b *buffers) take(n int) []byte {
	for i, p := range b.free {
		if c := cap(p); c >= n && c/2 <= n {
			last := len(b.free) - 1
			b.free[i], b.free[last] = b.free[last], nil
			b.free = b.free[:last]
			b.size -= c
			return p[:n]
		}
	}
	return nil
}

func (b *buffers) give(p []byte) {
	if c := cap(p); c > wire.MaxInline && b.size+c <= maxSpareBytes {
		b.free = append(b.free, p)
		b.size += c
	}
}

// Buffer gives memory for the payload of a large message (Message.Lent), which holds anything.
func (s *Session) Buffer(n int) []byte {
	if b := s.pool.buffers.take(n); b != nil {
		return b
	}
	return s.cfg.Memory(n)
}

// SpareBuffer is Buffer for a caller that would rather allocate without the lock: it returns nil if there is none to reuse.
func (s *Session) SpareBuffer(n int) []byte { return s.pool.buffers.take(n) }

// restore takes the memory of a large message back that is at the peer, where nothing refers to it.
func (p *pools) restore(o *Op) {
	if o.lent && o.err() == nil && !o.gaveUp && !o.lingers() && o.pins == 0 && o.posted == 0 && o.stray == 0 {
		p.buffers.give(o.Data)
		o.Data = nil
	}
}

// roomFor has the buffer hold a frame of n bytes, which the peer may send and the buffer was not made for.
func (rx *readHalf) roomFor(n int) {
	if n <= len(rx.buf) {
		return
	}
	b := make([]byte, n)
	rx.w = copy(b, rx.buf[rx.r:rx.w])
	rx.r, rx.buf = 0, b
}

// singleBuffer keeps one for the next who asks.
type singleBuffer struct{ free any }

// Get gives what was put last, or nil.
func (o *singleBuffer) Get() any {
	b := o.free
	o.free = nil
	return b
}

// Put keeps b.
func (o *singleBuffer) Put(b any) { o.free = b }

// borrow has the buffer hold more, until the bracket ends.
func (g *Generation) borrow() {
	b, _ := g.s.cfg.ReadBuffers.Get().(*ReadBuffer)
	if b == nil {
		b = new(ReadBuffer)
	}
	g.rx.w = copy(b[:], g.rx.buf[g.rx.r:g.rx.w])
	g.rx.r, g.rx.own, g.rx.buf, g.rx.lent = 0, g.rx.buf, b[:], b
}

// leave gives the buffer back; what has not been parsed yet moves to the generation's own buffer.
func (g *Generation) leave() {
	b := g.rx.buf
	g.rx.buf, g.rx.own = g.rx.own, nil
	if n := g.rx.w - g.rx.r; n > len(g.rx.buf) {
		g.rx.buf = make([]byte, n)
	}
	g.rx.r, g.rx.w = 0, copy(g.rx.buf, b[g.rx.r:g.rx.w])
	g.s.cfg.ReadBuffers.Put(g.rx.lent)
	g.rx.lent = nil
}
