package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"railyard/actors"
)

var errWrongData = errors.New("wrong data")

// transfer describes the life of one stream, and is sent ahead of its data.
type transfer struct {
	ID   uint64
	Size int64
	// ReadSize is where the reader closes the stream. Below Size, that makes puts in flight fail.
	ReadSize int64
	Slow     bool
	// Receipt makes the writer wait for the reader's end. Otherwise it closes the stream with data in flight.
	Receipt bool
}

func newTransfer(r *rand.Rand) transfer {
	t := transfer{ID: r.Uint64(), Size: 8<<20 + r.Int64N(120<<20), Slow: r.IntN(5) == 0, Receipt: r.IntN(2) == 0}
	t.ReadSize = t.Size
	if r.IntN(3) == 0 {
		t.ReadSize = r.Int64N(t.Size)
	}
	return t
}

// content returns n bytes of the stream from pos on. scratch must be 16 bytes longer.
func (t transfer) content(scratch []byte, pos int64, n int) []byte {
	const odd = 0x9e3779b97f4a7c15
	word, skip := t.ID+uint64(pos/8)*odd, int(pos%8)
	for at := 0; at < skip+n; at += 8 {
		binary.LittleEndian.PutUint64(scratch[at:], word)
		word += odd
	}
	return scratch[skip:][:n]
}

// write calls wrote after each write.
func (t transfer) write(c net.Conn, r *rand.Rand, wrote func()) error {
	defer c.Close()
	const largest = 300 << 10
	scratch := make([]byte, largest+16)
	err := binary.Write(c, binary.LittleEndian, t)
	for pos := int64(0); pos < t.Size && err == nil; wrote() {
		n := 32 << 10
		switch k := r.IntN(64); {
		case k == 0:
			n = 1 + r.IntN(1000)
		case k < 16:
			n = 1 + r.IntN(largest)
		}
		n, err = c.Write(t.content(scratch, pos, min(n, int(t.Size-pos))))
		pos += int64(n)
	}
	if err == nil && t.Receipt {
		_, err = io.Copy(io.Discard, c)
	}
	if t.ReadSize < t.Size && errors.Is(err, actors.ErrStreamClosed) {
		return nil
	}
	return err
}

// check reads one transfer, and calls checked with the size of each correct read.
func check(c net.Conn, checked func(n int)) error {
	defer c.Close()
	var t transfer
	if err := binary.Read(c, binary.LittleEndian, &t); err != nil {
		return err
	}
	const size = 50_000
	got, scratch := make([]byte, size), make([]byte, size+16)
	for pos, reads := int64(0), 0; pos < t.ReadSize; reads++ {
		n, err := c.Read(got)
		if pos+int64(n) > t.Size || !bytes.Equal(got[:n], t.content(scratch, pos, n)) {
			return fmt.Errorf("%w in %d bytes at %d of %+v", errWrongData, n, pos, t)
		}
		if err != nil {
			return fmt.Errorf("reading at %d of %+v: %w", pos, t, err)
		}
		checked(n)
		pos += int64(n)
		if t.Slow && reads%100 == 0 {
			time.Sleep(20 * time.Millisecond)
		}
	}
	return nil
}
