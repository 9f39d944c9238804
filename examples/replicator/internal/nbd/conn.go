package nbd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"railyard/examples/replicator/internal/spare"
)

var (
	errDisconnected = errors.New("nbd: the client has disconnected")
	errStopping     = errors.New("nbd: server shutting down")
	errGrace        = errors.New("nbd: requests in flight took longer than Grace after the server began to stop")
)

const (
	// farewell is how long a stopping server keeps an idle connection, so that the client's next option or request is told why.
	farewell = time.Second
	// portablePayload is the size of a write that the protocol asks every server not to take for an attack.
	portablePayload = 32 << 20
)

// conn is one connection.
//
// Owner: the goroutine of Server.serve, which alone reads. It is gone when that returns, with everything that it was asked to do.
//
// Invariant: life ends, at the latest, as soon as the reader knows that the connection has died; nothing of a dead connection goes on
// for longer than its device needs to let go of it.
type conn struct {
	server     *Server
	cfg        *Config
	raw        net.Conn
	in         *bufio.Reader
	out        replies
	budget     *budget
	workers    sync.WaitGroup // at most budget.maxCount
	jobs       chan job       // for workers that have nothing to do; closed when nothing more is read
	life       context.Context
	end        context.CancelCauseFunc
	closed     chan struct{}
	generation uint64
	session    Session
	excess     bool        // it is beyond Config.Connections, and gets no export
	stopping   atomic.Bool // options and requests are refused from now on

	// What the handshake has found out.
	hub                          *hub
	mapped                       *hub  // the export for which base:allocation was negotiated
	size                         int64 // bytes
	secure, structured, noZeroes bool

	net net.Conn // raw, or TLS over it; only the handshake changes it

	wrote bool // Owner: hub.mu
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{
		server: s, cfg: &s.cfg, raw: nc, net: nc, in: bufio.NewReaderSize(quick(nc), readAhead),
		budget: newBudget(s.cfg.Requests, s.cfg.Bytes), jobs: make(chan job), closed: make(chan struct{}),
	}
	c.life, c.end = context.WithCancelCause(context.Background())
	c.out.requests = c.budget
	c.out.reset(quick(nc))
	return c
}

// device returns the device behind an export for this connection.
func (c *conn) device(h *hub) Device {
	if c.session.Device != nil {
		return c.session.Device
	}
	return h.export.Device
}

// deadline bounds reading and writing.
func (c *conn) deadline(t time.Time) error {
	if err := c.raw.SetDeadline(t); err != nil {
		return fmt.Errorf("nbd: setting a deadline: %w", err)
	}
	return nil
}

// stop refuses what the client sends from now on, and gives the requests in flight the time of Grace. It returns when it has ended the
// connection, or something else has.
func (c *conn) stop() {
	c.stopping.Store(true)
	grace := time.After(c.cfg.Grace)
	for {
		select {
		case <-c.closed:
			return
		case <-time.After(farewell):
			if c.life.Err() != nil { // the client does not take its answers, or the device does not let go
				c.kill(errGrace)
				return
			}
		case <-grace:
			c.end(errGrace)
		}
		if c.budget.inFlight() == 0 {
			_ = c.raw.SetReadDeadline(time.Unix(1, 0)) // an error means that it has ended
		}
	}
}

// kill ends the connection at once. The first cause stays.
func (c *conn) kill(cause error) {
	c.end(cause)
	_ = c.raw.Close()
}

// close ends it in good order, if there is still something to end.
func (c *conn) close() {
	defer close(c.closed)
	c.end(errDisconnected)
	_ = c.net.Close()
	_ = c.raw.Close()
}

// transmit serves requests, and returns when none is in flight any more: nil where the client took its leave.
func (c *conn) transmit() error {
	c.out.structured = c.structured
	if d, ok := c.session.Device.(pinger); ok {
		d.UsePing(c.ping)
	}
	err := c.read()
	close(c.jobs)
	if c.session.Quit != nil && errors.Is(err, errDisconnected) { // a mere end of the connection may be a proxy's, whose client returns
		c.session.Quit()
	}
	switch {
	case errors.Is(err, errDisconnected):
		err = nil
	case c.stopping.Load():
		err = errStopping
	default:
		c.kill(err)
	}
	c.workers.Wait()
	if cause := context.Cause(c.life); cause != nil {
		return cause
	}
	return err
}

// read takes requests in until the connection ends.
func (c *conn) read() error {
	for {
		q, err := c.readRequest()
		if err != nil {
			return err
		}
		if q.command == cmdDisconnect {
			return errDisconnected
		}
		if result, why := c.check(q); result != codeOK {
			if err := c.decline(q, result, why); err != nil {
				return err
			}
			if result == codeShutdown && c.structured {
				return errStopping // the client waits for the end of the connection; see answerError
			}
			continue
		}
		c.budget.take(q.room())
		payload, err := c.readPayload(q)
		if err != nil {
			c.budget.give(q.room())
			return err
		}
		next := job{q, payload}
		select {
		case c.jobs <- next:
		default:
			c.workers.Go(func() { c.work(next) })
		}
	}
}

// job is a request that was read.
type job struct {
	request
	payload *[]byte // of a write; else nil
}

// work carries out one request after the other: a goroutine for each would have to grow its stack each time.
func (c *conn) work(next job) {
	for more := true; more; next, more = <-c.jobs {
		c.perform(next.request, next.payload)
		c.budget.give(next.room())
	}
}

func (c *conn) readRequest() (request, error) {
	var head [requestLength]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return request{}, fmt.Errorf("nbd: reading a request: %w", err)
	}
	if magic := order.Uint32(head[:]); magic != magicRequest {
		return request{}, fmt.Errorf("nbd: invalid request magic %#x", magic)
	}
	return parseRequest(head), nil
}

// readPayload gives what a write has to write; nil for every other request.
func (c *conn) readPayload(q request) (*[]byte, error) {
	if q.command != cmdWrite {
		return nil, nil
	}
	p := spare.Take(int(q.length))
	if _, err := io.ReadFull(c.in, *p); err != nil {
		spare.Give(p)
		return nil, fmt.Errorf("nbd: the payload of a write ended early: %w", err)
	}
	return p, nil
}

// decline answers a request that is not carried out, and passes over its payload; a payload of more than twice what is allowed is not
// worth that.
func (c *conn) decline(q request, result code, why string) error {
	if q.command == cmdWrite {
		if int64(q.length) > max(2*int64(c.cfg.MaxPayload), portablePayload) {
			return fmt.Errorf("nbd: a write of %d bytes: %s", q.length, why)
		}
		if _, err := io.CopyN(io.Discard, c.in, int64(q.length)); err != nil {
			return fmt.Errorf("nbd: the payload of a write that was declined ended early: %w", err)
		}
	}
	c.answerError(q, result, why)
	return nil
}

// answerError answers a request that has failed.
//
// QEMU hands a completed NBD_ESHUTDOWN to its guest as an I/O error, but repeats a request whose connection ends first. A structured reply
// with that error is therefore left unfinished, and the connection is closed once the other requests have been answered.
func (c *conn) answerError(q request, result code, why string) {
	if c.structured {
		c.answered(c.out.failed(q.cookie, result, why, result != codeShutdown || !c.stopping.Load()))
		return
	}
	c.answered(c.out.simple(q.cookie, result, nil))
}

// answered takes the result of sending an answer. If the client has gone, what it sent before is still read: that may end with
// NBD_CMD_DISC, which obliges the server to carry out all requests.
func (c *conn) answered(err error) {
	if err == nil {
		return
	}
	if half, ok := c.raw.(interface{ CloseRead() error }); ok {
		_ = half.CloseRead() // an error means that the reader is going to see the end anyway
		return
	}
	c.kill(err)
}
