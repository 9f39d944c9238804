package session

import "railyard/internal/base/mem"

const (
	// readBufferSize is the size of the usual read buffer. The largest message that travels in a batch fits twice.
	readBufferSize = len(mem.Buffer{})
	// discardSize is how much of an unwanted payload is read in one call.
	discardSize = 64 << 10
)

// ReadBuffer is the larger buffer that a busy reader borrows from Config.ReadBuffers. Longer reads carry about a quarter more messages of
// 1 KiB per second.
type ReadBuffer [512 << 10]byte

// bufferPool is the type of Config.ReadBuffers.
type bufferPool interface {
	Get() any
	Put(any)
}

// readBuffer holds headers, messages and small payloads between their arrival and their parsing. Large payloads mostly bypass it.
//
// Invariant: b[r:w] has arrived and is not parsed yet. Between reads, b is nil unless bytes are unparsed, and large is nil.
type readBuffer struct {
	b    []byte
	r, w int

	usual   *mem.Buffer // b is this, unless it is large or has had to grow
	large   *ReadBuffer
	filled  bool        // the previous read would have filled the usual buffer, so a large one is worth borrowing
	discard *mem.Buffer // the destination of unwanted payloads
}

// unparsed returns the bytes that wait for the parser.
func (b *readBuffer) unparsed() []byte { return b.b[b.r:b.w] }

func (b *readBuffer) len() int { return b.w - b.r }

// consume drops n parsed bytes. They stay valid until the read ends, so deliveries can refer to them.
func (b *readBuffer) consume(n int) { b.r += n }

// extend adds the n bytes that a read has put behind the unparsed ones.
func (b *readBuffer) extend(n int) { b.w += n }

func (b *readBuffer) noteFill() { b.filled = b.w >= readBufferSize }

// prepare readies the buffer for a read. It borrows a large one if that is allowed and looks useful.
func (b *readBuffer) prepare(pool bufferPool, mayBeLarge bool) {
	switch {
	case b.filled && mayBeLarge && b.large == nil:
		b.large, _ = pool.Get().(*ReadBuffer)
		if b.large == nil {
			b.large = new(ReadBuffer)
		}
		b.moveTo(b.large[:])
	case b.b == nil:
		b.useUsual()
	}
}

func (b *readBuffer) useUsual() {
	if b.usual == nil {
		b.usual = mem.Borrow()
	}
	b.moveTo(b.usual[:])
}

// returnBorrowed follows a read. It keeps the unparsed bytes, and returns all other memory to its pool.
func (b *readBuffer) returnBorrowed(pool bufferPool) {
	switch {
	case b.len() == 0:
		b.moveTo(nil)
		b.usual.Return()
		b.usual = nil
	case b.large == nil:
	case b.len() > readBufferSize:
		b.moveTo(make([]byte, b.len()))
	default:
		b.useUsual()
	}
	if b.large != nil {
		pool.Put(b.large)
		b.large = nil
	}
	b.discard.Return()
	b.discard = nil
}

// moveTo continues in dst, with the unparsed bytes at its start.
func (b *readBuffer) moveTo(dst []byte) { b.b, b.r, b.w = dst, 0, copy(dst, b.unparsed()) }

// freeSpace moves the unparsed bytes to the front and returns the space behind them.
func (b *readBuffer) freeSpace() []byte {
	if b.r > 0 {
		b.moveTo(b.b)
	}
	return b.b[b.w:]
}

// restart returns the whole buffer for the next read. Nothing may be left to parse.
func (b *readBuffer) restart() []byte {
	b.r, b.w = 0, 0
	return b.b
}

// ensure grows the buffer to hold a frame of n bytes. A batch with checksums must be buffered whole, and can exceed the usual size.
func (b *readBuffer) ensure(n int) {
	if n > len(b.b) {
		b.moveTo(make([]byte, n))
	}
}

// discardSpace returns memory for up to n bytes of an unwanted payload.
func (b *readBuffer) discardSpace(n int) []byte {
	if b.discard == nil {
		b.discard = mem.Borrow()
	}
	return b.discard[:min(n, discardSize)]
}

// release frees the memory of a generation that will never read again.
func (b *readBuffer) release() { *b = readBuffer{} }

// singleBuffer is the default for Config.ReadBuffers: a pool that holds one buffer.
type singleBuffer struct{ free any }

// Get removes and returns the buffer, or nil.
func (o *singleBuffer) Get() any {
	b := o.free
	o.free = nil
	return b
}

// Put stores b in place of any earlier buffer.
func (o *singleBuffer) Put(b any) { o.free = b }
