package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

// For scattered pieces, each caller has a buffered connection. A request is the list of offsets and a put's data; a response is a get's
// data and a status byte. Flush reports the errors of earlier writes.

const offsetSize = 8

func buffered(conn net.Conn) *bufio.ReadWriter {
	return bufio.NewReadWriter(bufio.NewReaderSize(conn, muxBuffer), bufio.NewWriterSize(conn, muxBuffer))
}

func servePieces(s cell.Setup) (cell.Reach, error) {
	l, err := listen(s)
	if err == nil {
		l, err = app.WithTLS(s, l)
	}
	if err != nil {
		return cell.Reach{}, err
	}
	memory := cell.Touched(s.Spec.Region())
	go app.Serve(s, l, func(conn net.Conn) error { return answerPieces(s.Spec, buffered(conn), memory) })
	return cell.Reach{Address: l.Addr().String()}, nil
}

func answerPieces(s cell.Spec, c *bufio.ReadWriter, memory []byte) error {
	offsets, size, puts := make([]byte, offsetSize*s.Pieces), int(s.Size)/s.Pieces, s.Load == cell.Put
	for {
		if _, err := io.ReadFull(c, offsets); err != nil {
			return err
		}
		for i := range s.Pieces {
			if err := movePiece(c, memory[binary.LittleEndian.Uint64(offsets[offsetSize*i:]):][:size], puts); err != nil {
				return err
			}
		}
		_ = c.WriteByte(0)
		if err := c.Flush(); err != nil {
			return err
		}
	}
}

func drivePieces(s cell.Setup) (func() error, error) {
	return app.Vectors(s, func(pieces []app.Piece) (app.Step, error) {
		conn, err := dial(s)
		c := buffered(conn)
		return func() error { return requestPieces(c, pieces, s.Spec.Load == cell.Get) }, err
	})
}

func requestPieces(c *bufio.ReadWriter, pieces []app.Piece, gets bool) error {
	for _, p := range pieces {
		_, _ = c.Write(binary.LittleEndian.AppendUint64(c.AvailableBuffer(), p.Offset))
	}
	if gets {
		_ = c.Flush()
	}
	for _, p := range pieces {
		if err := movePiece(c, p.Data, gets); err != nil {
			return err
		}
	}
	if err := c.Flush(); err != nil {
		return err
	}
	_, err := c.ReadByte()
	return err
}

func movePiece(c *bufio.ReadWriter, b []byte, read bool) (err error) {
	if read {
		_, err = io.ReadFull(c, b)
	} else {
		_, err = c.Write(b)
	}
	return err
}
