package session

const (
	// readBufferSize is the size of a generation's own read buffer. The largest message that travels in a batch fits twice.
	readBufferSize = 80 << 10
	// discardSize is how much of an unwanted payload is read in one call.
	discardSize = 64 << 10
)

// ReadBuffer is the larger buffer that a busy reader borrows from Config.ReadBuffers. Longer reads carry about a quarter more messages of
// 1 KiB per second, and borrowing keeps idle connections small.
type ReadBuffer [512 << 10]byte

// bufferPool is the type of Config.ReadBuffers.
type bufferPool interface {
	Get() any
	Put(any)
}

// readBuffer holds headers, messages and small payloads between their arrival and their parsing. Large payloads mostly bypass it.
//
// Invariant: b[r:w] has arrived and is not parsed yet. A buffer is borrowed only while a read is in progress.
type readBuffer struct {
	b    []byte
	r, w int

	borrowed *ReadBuffer // if not nil, b is this and own is the generation's buffer
	own      []byte
	filled   bool   // the previous read would have filled the generation's buffer, so a larger one is worth borrowing
	discard  []byte // the destination of unwanted payloads
}

// unparsed returns the bytes that wait for the parser.
func (b *readBuffer) unparsed() []byte { return b.b[b.r:b.w] }

func (b *readBuffer) len() int { return b.w - b.r }

// consume drops n parsed bytes. They stay valid until the read ends, so deliveries can refer to them.
func (b *readBuffer) consume(n int) { b.r += n }

// extend adds the n bytes that a read has put behind the unparsed ones.
func (b *readBuffer) extend(n int) { b.w += n }

func (b *readBuffer) noteFill() { b.filled = b.w >= readBufferSize }

// prepare readies the buffer for a read, and borrows a larger one if that is allowed and looks useful.
func (b *readBuffer) prepare(pool bufferPool, mayBorrow bool) {
	if b.b == nil {
		b.b = make([]byte, readBufferSize)
	}
	if !b.filled || b.borrowed != nil || !mayBorrow {
		return
	}
	b.borrowed, _ = pool.Get().(*ReadBuffer)
	if b.borrowed == nil {
		b.borrowed = new(ReadBuffer)
	}
	b.own = b.b
	b.moveTo(b.borrowed[:])
}

// returnBorrowed gives a borrowed buffer back to the pool, and keeps its unparsed bytes.
func (b *readBuffer) returnBorrowed(pool bufferPool) {
	if b.borrowed == nil {
		return
	}
	if b.len() > len(b.own) {
		b.own = make([]byte, b.len())
	}
	b.moveTo(b.own)
	pool.Put(b.borrowed)
	b.borrowed, b.own = nil, nil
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
		b.discard = make([]byte, discardSize)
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
