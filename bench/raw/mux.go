package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"strings"

	"railyard/bench/internal/app"
	"railyard/bench/internal/cell"
)

// The multiplexer is what a user would write for concurrent puts and gets: one default TCP connection, responses in order, no failover
// and no cancellation. A request is an offset, a length and a put's data; a response is a status byte and a get's data.

const (
	muxBuffer = 256 << 10
	muxDepth  = 1024
)

type request struct {
	offset uint64
	data   []byte
	done   chan error
}

type mux struct {
	conn            net.Conn
	gets            bool
	queued, pending chan *request
}

func serveCallers(s cell.Setup) (cell.Reach, error) {
	if s.Spec.Pieces > 0 {
		return servePieces(s)
	}
	if s.Spec.Mbit > 0 {
		return serveDealt(s)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		l, err = app.WithTLS(s, l)
	}
	if err != nil {
		return cell.Reach{}, err
	}
	switch s.Spec.Load {
	case cell.Copy:
		go app.Drain(s, l)
	case cell.Request:
		go app.Echo(s, l)
	default:
		memory := cell.Touched(s.Spec.Region())
		go app.Serve(s, l, func(conn net.Conn) error { return respond(conn, memory, s.Spec.Load == cell.Get) })
	}
	return cell.Reach{Address: l.Addr().String()}, nil
}

// serveDealt listens on each NIC, for clients that are dealt evenly over them.
func serveDealt(s cell.Setup) (cell.Reach, error) {
	memory := cell.Touched(s.Spec.Region())
	return serveOnEachNIC(s, func(conn net.Conn, _ int) error { return respond(conn, memory, s.Spec.Load == cell.Get) })
}

func driveCallers(s cell.Setup) (func() error, error) {
	if s.Spec.Pieces > 0 {
		return drivePieces(s)
	}
	addresses, dialed := strings.Split(s.Peer.Address, ","), 0
	connect := func() (net.Conn, error) {
		one := s
		one.Peer.Address = addresses[dialed%len(addresses)]
		dialed++
		return app.Dial(one)
	}
	if s.Spec.Load == cell.Copy {
		return app.Copy(s, connect)
	}
	if s.Spec.Load == cell.Request {
		return app.Requests(s, func() (app.Step, error) { return app.TCPRequest(s, s.Peer.Address) })
	}
	clients, turn := make([]*mux, max(s.Spec.Clients, 1)), 0
	for i := range clients {
		conn, err := connect()
		if err != nil {
			return nil, err
		}
		m := &mux{conn: conn, gets: s.Spec.Load == cell.Get, queued: make(chan *request, muxDepth), pending: make(chan *request, muxDepth)}
		go func() { s.Tally.Fail(m.write()) }()
		go m.read()
		clients[i] = m
	}
	return app.Accesses(s, func() app.Access {
		turn++
		m := clients[turn%len(clients)]
		r := &request{done: make(chan error, 1)}
		return func(offset uint64, data []byte) error {
			r.offset, r.data = offset, data
			m.queued <- r
			return <-r.done
		}
	})
}

// write flushes whenever the queue is empty. Flush reports the errors of earlier writes.
func (m *mux) write() (err error) {
	out := bufio.NewWriterSize(m.conn, muxBuffer)
	for err == nil {
		r := <-m.queued
		_, _ = out.Write(binary.BigEndian.AppendUint64(out.AvailableBuffer(), r.offset<<32|uint64(len(r.data))))
		if !m.gets {
			_, _ = out.Write(r.data)
		}
		m.pending <- r
		if len(m.queued) == 0 {
			err = out.Flush()
		}
	}
	return err
}

func (m *mux) read() {
	in := bufio.NewReaderSize(m.conn, muxBuffer)
	for r := range m.pending {
		_, err := in.ReadByte()
		if err == nil && m.gets {
			_, err = io.ReadFull(in, r.data)
		}
		r.done <- err
	}
}

func respond(conn net.Conn, memory []byte, gets bool) (err error) {
	in, out := bufio.NewReaderSize(conn, muxBuffer), bufio.NewWriterSize(conn, muxBuffer)
	var header [8]byte
	for err == nil {
		if _, err = io.ReadFull(in, header[:]); err != nil {
			break
		}
		word := binary.BigEndian.Uint64(header[:])
		data := memory[word>>32:][:uint32(word)]
		_ = out.WriteByte(0)
		if gets {
			_, err = out.Write(data)
		} else {
			_, err = io.ReadFull(in, data)
		}
		if err == nil && in.Buffered() == 0 {
			err = out.Flush()
		}
	}
	return err
}
