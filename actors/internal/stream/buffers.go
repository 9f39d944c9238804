package stream

import (
	"errors"
	"math/bits"
	"slices"
	"sync"

	"railyard/rail"
	"railyard/rail/splice"
	"railyard/snapshot"
)

// heapBuffers pools buffers by the base-2 logarithm of their size, up to maxPut.
var heapBuffers [21]sync.Pool

// copyToBuffer returns a pooled copy of b with a capacity of at least size, which is 1 to maxPut.
func copyToBuffer(b []byte, size int) *[]byte {
	class := bits.Len(uint(size - 1))
	buffer, ok := heapBuffers[class].Get().(*[]byte)
	if !ok {
		buffer = new(make([]byte, 1<<class))
	}
	*buffer = append((*buffer)[:0], b...)
	return buffer
}

func freeBuffer(buffer *[]byte) { heapBuffers[bits.Len(uint(cap(*buffer)-1))].Put(buffer) }

// Why a stream's puts are copied to their rails.
var (
	errTLS         = errors.New("the node has TLS")
	errNoTCP       = errors.New("the peer has no TCP rail")
	errSmallWindow = errors.New("the peer's StreamWindow is 2 MiB or less")
	errNotYet      = errors.New("no TCP rail has carried a large chunk of a stream")
)

// chooseSource decides whether the puts into the next ring come from huge pages. Called with writing held.
func (s *stream) chooseSource() {
	usage := &s.table.spliced
	s.bulk.splices = false
	switch {
	case s.table.cfg.TLS:
		usage.Copied(errTLS)
	case !slices.ContainsFunc(s.e.Rails(), func(r rail.Status) bool { return r.Kind == rail.KindTCP }):
		usage.Copied(errNoTCP)
	case s.out.window/4 <= splice.BufferSize/2: // most of each buffer would stay empty
		usage.Copied(errSmallWindow)
	default:
		s.bulk.splices = true
		if usage.Sent.Load() == 0 && usage.Obstacle() == nil {
			usage.Copied(errNotYet)
		}
	}
}

// copyToSource is copyToBuffer for the source of a put. Called with writing held.
func (s *stream) copyToSource(b []byte, size int) *[]byte {
	if s.bulk.splices {
		if buffer := s.pages.Get(); buffer != nil {
			return new(append(buffer, b...))
		}
	}
	return copyToBuffer(b, size)
}

// freeSource frees the source of a put that has ended with the given outcome, or was never started.
//
// After a success, a socket may still refer to the buffer, but only for bytes that the peer drops unseen: a TCP retransmission, a recalled
// chunk, or one on a fenced connection. After a failure, the peer may yet store the bytes and pass them to the stream's reader.
func (s *stream) freeSource(buffer *[]byte, outcome error) {
	switch {
	case !splice.Owns(*buffer):
		freeBuffer(buffer)
	case outcome == nil:
		s.pages.Recycle(*buffer)
	default:
		s.pages.Discard(*buffer)
	}
}

// Status reports how large writes reach the rails.
func (t *Table) Status() snapshot.Streams {
	status := snapshot.Streams{SplicedBytes: t.spliced.Sent.Load(), HugePageBytes: uint64(t.spliced.Mapped.Load())}
	if cause := t.spliced.Obstacle(); cause != nil {
		status.Mode = "copy"
		status.CopyReason = cause.Error()
	} else if status.SplicedBytes > 0 {
		status.Mode = "splice"
	}
	return status
}
