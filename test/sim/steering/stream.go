package steering

import (
	"bytes"
	"unsafe"

	"railyard/internal/support/events"
	"railyard/rma"
	"railyard/wire"
)

// blank is the source and the destination of every operation at a site. Its contents mean nothing, so they are never copied.
var blank = make([]byte, 64<<20)

// blankMessage is the size from which a message's payload is blank too.
const blankMessage = 1 << 20

// messageMemory is session.Config.Memory.
func messageMemory(n int) []byte {
	if n >= blankMessage {
		return blank[:n]
	}
	return make([]byte, n)
}

func isBlank(b []byte) bool {
	return uintptr(unsafe.Pointer(&b[0]))-uintptr(unsafe.Pointer(&blank[0])) < uintptr(len(blank))
}

// isBatch reports whether b is exactly one batch of messages. The session keeps that unchanged until it is acknowledged.
func isBatch(b []byte) bool {
	if len(b) < 1<<10 || wire.Kind(b[0]) != wire.KindBatch {
		return false
	}
	h, err := wire.ParseHeader(b)
	return err == nil && len(b) == wire.HeaderSize+int(h.Body)
}

// stream holds the bytes that one end of a connection has written and the other has not read. It copies as few as it can, since a run
// moves gigabytes.
type stream struct {
	pieces events.FIFO[piece]
	copied bytes.Buffer
}

// piece is n bytes of a stream. They are in kept, or else in stream.copied unless they are blank.
type piece struct {
	n     int
	kept  []byte
	blank bool
}

// write appends the first n bytes of bufs.
func (s *stream) write(bufs [][]byte, n int) {
	for i := 0; n > 0; i++ {
		b := bufs[i]
		p := piece{n: min(n, len(b)), blank: isBlank(b)}
		switch {
		case p.blank:
		case isBatch(b):
			p.kept = b
		default:
			s.copied.Write(b[:p.n])
		}
		s.pieces.Push(p)
		n -= p.n
	}
}

// read moves up to limit bytes into sc. It returns their number, and how many of them were blank.
func (s *stream) read(sc *rma.Scatter, limit int) (n, blanks int) {
	for into := range sc.Buffers() {
		for len(into) > 0 && n < limit {
			p := &s.pieces.All()[0]
			k := min(p.n, len(into), limit-n)
			switch {
			case p.blank:
				blanks += k
			case p.kept != nil:
				p.kept = p.kept[copy(into[:k], p.kept):]
			default:
				copy(into, s.copied.Next(k))
			}
			if into, n, p.n = into[k:], n+k, p.n-k; p.n == 0 {
				s.pieces.Pop()
			}
		}
	}
	return n, blanks
}
