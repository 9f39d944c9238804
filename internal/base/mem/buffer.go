package mem

import "sync"

// Buffer is memory that a connection needs only while it reads or writes. All connections of a process share a pool of them, so that
// an idle one holds none. A borrowed Buffer has the bytes of its previous user.
type Buffer [80 << 10]byte

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// Borrow takes a Buffer from the pool.
func Borrow() *Buffer { return buffers.Get().(*Buffer) }

// Return puts a Buffer, which may be nil, back into the pool. Nothing may refer to it afterwards.
func (b *Buffer) Return() {
	if b != nil {
		buffers.Put(b)
	}
}
