package client

import (
	"encoding/binary"
	"fmt"
	"io"
	"syscall"

	"railyard/examples/replicator/internal/nbd"
)

const (
	magicStructured = 0x668e33ef

	chunkDone   = 1
	chunkNone   = 0
	chunkData   = 1
	chunkStatus = 5
	chunkError  = 1 << 15

	errorShutdown = 108

	stateZero    = 2
	longestChunk = 8<<20 + 4 // of those without data: the protocol's limit for block status
)

// refusal wraps ErrRefused and the error number, which NBD shares with Linux. A server that shuts down has not refused the request, which
// can be repeated on a new connection.
func refusal(code uint32) error {
	if code == errorShutdown {
		return fmt.Errorf("%w: the server is shutting down", ErrLost)
	}
	return fmt.Errorf("%w: error %d: %w", ErrRefused, code, syscall.Errno(code))
}

// readReply reads a simple reply or one chunk of a structured reply, and completes the request if that was its last.
func (c *Client) readReply(in io.Reader) (err error) {
	var head [16]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return err
	}
	magic, word, cookie := binary.BigEndian.Uint32(head[:]), binary.BigEndian.Uint32(head[4:]), binary.BigEndian.Uint64(head[8:])
	c.mu.Lock()
	w := c.waiting[cookie]
	c.mu.Unlock()
	last := true
	switch {
	case w == nil || magic != magicSimple && magic != magicStructured:
		return fmt.Errorf("unexpected reply header %x", head)
	case magic == magicStructured:
		last, err = word>>16&chunkDone != 0, w.readChunk(in, uint16(word))
	case word != 0:
		w.result = refusal(word)
	default:
		_, err = io.ReadFull(in, w.into)
	}
	if err != nil || !last {
		return err
	}
	c.mu.Lock()
	delete(c.waiting, cookie)
	c.mu.Unlock()
	w.done <- w.result
	return nil
}

// readChunk reads a chunk's length and payload. It expects a read's data in one chunk, as package nbd sends them.
func (w *waiting) readChunk(in io.Reader, kind uint16) error {
	var word [8]byte
	if _, err := io.ReadFull(in, word[:4]); err != nil {
		return err
	}
	length := int64(binary.BigEndian.Uint32(word[:]))
	if kind == chunkData && length == int64(len(word)+len(w.into)) {
		if _, err := io.ReadFull(in, word[:]); err != nil {
			return err
		}
		_, err := io.ReadFull(in, w.into)
		return err
	}
	if length > longestChunk {
		return fmt.Errorf("reply chunk of %d bytes", length)
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(in, body); err != nil {
		return err
	}
	switch {
	case kind == chunkNone:
	case kind&chunkError != 0 && length >= 6:
		w.result = fmt.Errorf("%w: %q", refusal(binary.BigEndian.Uint32(body)), body[6:])
	case kind == chunkStatus && length%8 == 4:
		for b := body[4:]; len(b) > 0; b = b[8:] {
			w.segments = append(w.segments, nbd.Segment{Length: int64(binary.BigEndian.Uint32(b)), Hole: b[7]&stateZero != 0})
		}
	default:
		return fmt.Errorf("unexpected reply chunk of type %d", kind)
	}
	return nil
}
