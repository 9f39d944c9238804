package stream

import (
	"cmp"
	"net"
	"os"
	"time"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// sender is the write side of a stream. Like a TCP socket it copies what it accepts, so a write waits only for window credit and its
// turn, never for an acknowledgement, and a deadline leaves the stream usable.
//
// Owner: stream.mu. Invariant: sent + returned <= limit.
type sender struct {
	window   uint64    // the other end's maximum
	pos      uint64    // of the next byte
	sent     uint64    // credit used, in total
	limit    uint64    // credit given, in total
	returned uint64    // credit given back unused, in total
	mayAsk   bool      // the window is below its maximum, and frameBlocked has not been sent for this limit
	growing  bool      // the window is below its maximum
	fullAt   time.Time // when a write last waited for the maximum window
	fin      bool
	ring     rma.Key // zero until the other end has lent one
	asked    bool    // for a ring
	over     error   // the other end reads no more
}

func (o *sender) credit() uint64 { return o.limit - o.sent - o.returned }

// saturatedFor is how long a stream counts as bulk after it has filled its window.
const saturatedFor = time.Second

// saturated reports whether the writer keeps the window full. Its bytes then wait behind its own, so shorter queues on the rails would
// cost CPU time and gain it nothing.
func (s *stream) saturated() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.out.fullAt.IsZero() && time.Since(s.out.fullAt) < saturatedFor
}

// resetError returns the error of a stream that the other end has reset. If that end has closed it, a writer can test for either.
func (o *sender) resetError() error {
	if o.over != nil {
		return errUnserved
	}
	return ErrStreamReset
}

// writeError returns why nothing can be written. Called with mu held.
func (s *stream) writeError() error {
	switch {
	case s.closed, s.out.fin:
		return net.ErrClosed
	case s.failed != nil:
		return s.failed
	case s.out.over != nil:
		return s.out.over
	case isClosed(s.writeBy.wait()):
		return os.ErrDeadlineExceeded
	default:
		return nil
	}
}

func (s *stream) write(b []byte) (n int, err error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if len(b) == 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return 0, cmp.Or(mem.CheckLive(b), s.writeError())
	}
	for n < len(b) {
		size, err := s.writePiece(b[n:], len(b) < bulkFrom)
		if n += size; err != nil {
			return n, err
		}
	}
	return n, nil
}

// writePiece sends the first bytes of b, as a put or as a message. small describes the whole write. Called with writing held.
func (s *stream) writePiece(b []byte, small bool) (int, error) {
	space, bulk := 0, len(b) >= bulkFrom
	if bulk {
		space = s.ringSpace()
	}
	if bulk && space == 0 && s.place.burst < maxData {
		if err := s.takeTurn(); err != nil {
			return 0, err
		}
		defer s.turn.release()
		s.startBurst()
	}
	pos, n, err := s.reserve(min(len(b), cmp.Or(space, maxData)))
	if err != nil {
		return 0, err
	}
	if bulk {
		s.noteBulk(n)
	}
	if space > 0 {
		s.put(pos, b[:n])
		return n, nil
	}
	if bulk {
		s.turn.charge(&s.place, n)
	}
	data := frame{kind: frameData, pos: pos, body: b[:n], urgent: small || n >= bulkFrom && !s.saturated()}
	if s.expendable {
		data.n = dataExpendable
	}
	if err := s.send(&data); err != nil {
		s.abort(err)
		return 0, err
	}
	return n, nil
}

// reserve waits for credit, and assigns a position to at most want bytes. The caller must send them.
func (s *stream) reserve(want int) (pos uint64, n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	credit, err := s.awaitCredit()
	if err != nil {
		return 0, 0, err
	}
	o, size := &s.out, min(uint64(want), credit)
	o.sent += size + streamOverhead
	o.pos += size
	return o.pos - size, int(size), nil
}

// awaitCredit waits until the window has space, and returns how many bytes fit. Called with mu held.
func (s *stream) awaitCredit() (uint64, error) {
	for {
		if err := s.writeError(); err != nil {
			return 0, err
		}
		if free := s.out.credit(); free > streamOverhead {
			return free - streamOverhead, nil
		}
		if s.out.mayAsk {
			s.out.mayAsk = false
			s.mu.Unlock()
			s.tell(&frame{kind: frameBlocked})
			s.mu.Lock()
			continue
		}
		if !s.out.growing {
			s.out.fullAt = time.Now()
		}
		if err := s.pause(&s.writeBy); err != nil {
			return 0, err
		}
	}
}
