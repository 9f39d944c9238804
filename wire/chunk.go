package wire

// Chunk is a piece of a put. Its payload of Size bytes follows the header and is not looked at
// here.
type Chunk struct {
	Op       OpID
	Token    Token
	Region   uint64
	Base     uint64 // of the whole operation in the region
	Total    uint64 // bytes of the whole operation
	Position uint64 // of this piece in the operation
	Size     uint32 // bytes of this piece, at most MaxChunk; 0 only if Total is 0
	Notify   bool   // the target counts this operation's bytes
	// Unhurried: nobody waits for the operation's end, so that its acknowledgement may wait for company.
	Unhurried bool
	// Row: the frame has several operations, Ops of them, whole and with nothing else to them. Op and Base are the first one's, Total is
	// the bytes of each; the others have the numbers that follow.
	Row bool
}

// PlaceSize is the length, in bytes, of what stands before the payload of each operation of a row but the first: where in the region it
// goes.
const PlaceSize = 8

// Ops is how many operations the frame has a part of, and counts for.
func (f *Chunk) Ops() int {
	if !f.Row {
		return 1
	}
	return 1 + int((uint64(f.Size)-f.Total)/(f.Total+PlaceSize))
}

// AppendToRow appends another operation to the frame that b ends with, whose header is at b[at:].
func AppendToRow(b []byte, at int, base uint64, payload []byte) []byte {
	b = append(le.AppendUint64(b, base), payload...)
	b[at+1] |= FlagRow
	le.PutUint32(b[at+4:], uint32(len(b)-at-HeaderSize))
	return b
}

// ExtendRow is AppendToRow for a payload of size bytes that the caller appends.
func ExtendRow(b []byte, at int, base uint64, size int) []byte {
	b = AppendToRow(b, at, base, nil)
	le.PutUint32(b[at+4:], uint32(len(b)+size-at-HeaderSize))
	return b
}

// NextInRow gives where the next operation of a row goes; b begins behind the payload of the one before. Its payload is the rest.
func NextInRow(b []byte) (base uint64, rest []byte) { return le.Uint64(b), b[PlaceSize:] }

// Append appends the header. It does not allocate where b has room.
func (f *Chunk) Append(b []byte) []byte {
	h := Header{Kind: KindChunk, Body: f.Size}
	if f.Notify {
		h.Flags = FlagNotify
	}
	if f.Unhurried {
		h.Flags |= FlagUnhurried
	}
	if f.Row {
		h.Flags |= FlagRow
	}
	b, head := appendHeader(b, h)
	le.PutUint64(head[8:], uint64(f.Op))
	copy(head[16:32], f.Token[:])
	le.PutUint64(head[32:], f.Region)
	le.PutUint64(head[40:], f.Base)
	le.PutUint64(head[48:], f.Total)
	le.PutUint64(head[56:], f.Position)
	return b
}

// ParseChunk reads a put's header. That the operation lies inside the region is not checked here:
// it is the operation that is refused for it, not the connection. It does not allocate.
func ParseChunk(h Header, head []byte) (f Chunk, err error) {
	if err := hot(h, head, KindChunk); err != nil {
		return f, err
	}
	// Field by field: a literal would be copied, and the processor would wait for it.
	f.Op = OpID(le.Uint64(head[8:]))
	f.Token = Token(head[16:32])
	f.Region = le.Uint64(head[32:])
	f.Base = le.Uint64(head[40:])
	f.Total = le.Uint64(head[48:])
	f.Position = le.Uint64(head[56:])
	f.Size = h.Body
	f.Notify, f.Unhurried = h.Flags&FlagNotify != 0, h.Flags&FlagUnhurried != 0
	if f.Row = h.Row(); f.Row {
		return f, f.checkRow()
	}
	return f, within(KindChunk, f.Position, f.Size, f.Total)
}

// checkRow checks what holds for a row alone.
func (f *Chunk) checkRow() error {
	size := uint64(f.Size)
	switch {
	case f.Notify:
		return malformed(KindChunk, "a row with a notification")
	case f.Position != 0:
		return malformed(KindChunk, "a row at position %d", f.Position)
	case f.Total == 0 || size > MaxRow || f.Total >= size || (size-f.Total)%(f.Total+PlaceSize) != 0:
		return malformed(KindChunk, "a row of %d bytes, of operations of %d", size, f.Total)
	}
	return nil
}

// AppendChunksHeader appends the header of a Chunks frame. Its body is the headers of pieces (Kind.Piece), whose payloads follow it in the
// same order with nothing between them: so one read call can put several in their places. PatchChunks completes it.
func AppendChunksHeader(b []byte) []byte {
	b, _ = appendHeader(b, Header{Kind: KindChunks})
	return b
}

// PatchChunks completes the header at the start of b: count headers follow, 2 to MaxChunks.
func PatchChunks(b []byte, count int) { le.PutUint32(b[4:], uint32(count*HeaderSize)) }

// ParseChunks gives how many headers a Chunks frame has. What they say is not looked at. It does not allocate.
func ParseChunks(h Header, head, body []byte) (int, error) {
	if err := (frame{h, head, body}).check(KindChunks, fields); err != nil {
		return 0, err
	}
	if h.Body%HeaderSize != 0 {
		return 0, malformed(KindChunks, "a body of %d bytes, not a multiple of the header size", h.Body)
	}
	return int(h.Body / HeaderSize), nil
}

// MessageChunk is a piece of a large message, whose placeholder travels apart. Its payload of Size
// bytes follows the header.
type MessageChunk struct {
	ID       OpID
	Position uint64 // of this piece in the message
	Total    uint64 // bytes of the whole message
	Size     uint32 // bytes of this piece, 1 to MaxChunk
}

// Append appends the header. It does not allocate where b has room.
func (f *MessageChunk) Append(b []byte) []byte {
	b, head := appendHeader(b, Header{Kind: KindMessageChunk, Body: f.Size})
	le.PutUint64(head[8:], uint64(f.ID))
	le.PutUint64(head[16:], f.Position)
	le.PutUint64(head[24:], f.Total)
	return b
}

// ParseMessageChunk reads the header of a piece of a message; the piece lies inside the whole. It
// does not allocate.
func ParseMessageChunk(h Header, head []byte) (MessageChunk, error) {
	if err := hot(h, head, KindMessageChunk); err != nil {
		return MessageChunk{}, err
	}
	f := MessageChunk{
		ID:       OpID(le.Uint64(head[8:])),
		Position: le.Uint64(head[16:]),
		Total:    le.Uint64(head[24:]),
		Size:     h.Body,
	}
	return f, within(KindMessageChunk, f.Position, f.Size, f.Total)
}
