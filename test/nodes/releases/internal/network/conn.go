package network

import (
	"bytes"
	"net"
	"os"
	"syscall"
	"time"
)

const (
	// A segment holds what its link sends in segmentTime, and a sender can queue two.
	segmentTime            = 20 * time.Millisecond
	minSegment, maxSegment = 4 << 10, 512 << 10
	// receiveBuffer is what a connection takes while its peer is frozen or cut off.
	receiveBuffer = 256 << 10
	forever       = time.Duration(1<<63 - 1)
)

// segment is bytes that arrive together. One without bytes is a reset.
type segment struct {
	at     time.Time
	size   int
	pieces [][]byte
}

// Conn is one end of a connection. One goroutine may read while another writes.
type Conn struct {
	host               *Host
	link               Link
	path               path
	local, remote      string
	peer               *Conn
	readable, writable chan struct{}
	killed             chan struct{}

	in       []segment
	unread   int
	busy     time.Time // until when the bytes that were written occupy the link
	closed   bool
	deadline time.Time
}

func (h *Host) newConn(p path, local, remote string) *Conn {
	c := &Conn{host: h, link: h.net.link(p[0].Host, p[1].Host), path: p, local: local, remote: remote, busy: time.Now(),
		readable: make(chan struct{}, 1), writable: make(chan struct{}, 1), killed: make(chan struct{})}
	h.net.conns = append(h.net.conns, c)
	return c
}

func (c *Conn) LocalAddr() string  { return c.local }
func (c *Conn) RemoteAddr() string { return c.remote }

// Killed is closed by Kill.
func (c *Conn) Killed() <-chan struct{} { return c.killed }

// SetDeadline bounds later calls of Read and Write.
func (c *Conn) SetDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.deadline = t
	return nil
}

// Kill closes this end. What has not left the host is dropped, and a reset follows the rest.
func (c *Conn) Kill() {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.reset()
}

func (c *Conn) reset() {
	if c.closed {
		return
	}
	c.closed, c.in, c.unread = true, nil, 0
	close(c.killed)
	if p, at := c.peer, time.Now().Add(c.link.Delay); !c.host.frozen && !p.closed {
		sent := at
		if c.isCut() {
			sent = c.host.net.outageOn(c.path).since
		}
		p.interrupt(sent, at)
	}
}

// interrupt drops what would arrive later than kept, and has a reset arrive instead.
func (c *Conn) interrupt(kept, at time.Time) {
	for len(c.in) > 0 && c.in[len(c.in)-1].at.After(kept) {
		c.in = c.in[:len(c.in)-1]
	}
	c.in = append(c.in, segment{at: at})
	signal(c.readable)
}

// isCut reports whether the connection's packets vanish.
func (c *Conn) isCut() bool {
	o := c.host.net.outageOn(c.path)
	return o != nil && !o.rejects
}

// Unacked returns the bytes that have not arrived at the peer's host.
func (c *Conn) Unacked() (n int, ok bool) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	in, now := c.peer.in, time.Now()
	if c.isCut() {
		now = c.host.net.outageOn(c.path).since
	}
	for i := len(in) - 1; i >= 0 && in[i].at.After(now); i-- {
		n += in[i].size
	}
	return n, true
}

// Peek waits for bytes, and returns some without consuming them.
func (c *Conn) Peek() ([]byte, error) {
	mu := &c.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	for {
		wait := forever
		if len(c.in) > 0 && !c.host.frozen && !c.isCut() {
			wait = time.Until(c.in[0].at)
		}
		if wait <= 0 && c.in[0].size == 0 {
			return nil, syscall.ECONNRESET
		} else if wait <= 0 {
			return c.in[0].pieces[0], nil
		}
		if err := c.await(c.readable, wait); err != nil {
			return nil, err
		}
	}
}

// Discard consumes n of the bytes that Peek has returned.
func (c *Conn) Discard(n int) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed || n == 0 {
		return
	}
	s := &c.in[0]
	s.size, c.unread = s.size-n, c.unread-n
	s.pieces[0] = s.pieces[0][n:]
	if len(s.pieces[0]) == 0 {
		s.pieces = s.pieces[1:]
	}
	if s.size == 0 {
		*s, c.in = segment{}, c.in[1:]
	}
}

func (c *Conn) Read(p []byte) (int, error) {
	b, err := c.Peek()
	n := copy(p, b)
	c.Discard(n)
	return n, err
}

// await is called with the lock held, and releases it while it waits.
func (c *Conn) await(ready chan struct{}, wait time.Duration) error {
	if !c.deadline.IsZero() {
		wait = min(wait, time.Until(c.deadline))
		if wait <= 0 {
			return os.ErrDeadlineExceeded
		}
	}
	c.host.net.mu.Unlock()
	defer c.host.net.mu.Lock()
	var due <-chan time.Time
	if wait != forever {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-ready:
	case <-due:
	case <-c.killed:
		return net.ErrClosed
	}
	return nil
}

// full returns how long the connection takes no bytes.
func (c *Conn) full() time.Duration {
	switch {
	case c.host.frozen:
		return forever
	case (c.peer.host.frozen || c.isCut()) && c.peer.unread >= receiveBuffer:
		return forever
	}
	return time.Until(c.busy) - segmentTime
}

// AwaitRoom waits until Offer takes bytes.
func (c *Conn) AwaitRoom() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for wait := c.full(); wait > 0; wait = c.full() {
		if err := c.await(c.writable, wait); err != nil {
			return err
		}
	}
	if c.closed {
		return net.ErrClosed
	}
	return nil
}

// Offer writes what fits, without waiting.
func (c *Conn) Offer(bufs ...[]byte) int {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.closed || c.full() > 0 {
		return 0
	}
	rate := c.link.Rate
	if n.fast {
		rate = 1e9
	}
	s, room := segment{}, min(max(rate/int(time.Second/segmentTime), minSegment), maxSegment)
	for _, b := range bufs {
		b = b[:min(len(b), room-s.size)]
		if len(b) == 0 {
			continue
		}
		if !n.isConstant(b) {
			b = bytes.Clone(b)
		}
		s.pieces, s.size = append(s.pieces, b), s.size+len(b)
	}
	if now := time.Now(); c.busy.Before(now) {
		c.busy = now
	}
	c.busy = c.busy.Add(time.Duration(s.size) * time.Second / time.Duration(rate))
	s.at = c.busy.Add(c.link.Delay)
	c.peer.unread += s.size
	if p := c.peer; s.size > 0 && !p.closed {
		p.in = append(p.in, s)
		if len(p.in) == 1 {
			signal(p.readable)
		}
	}
	return s.size
}

func (c *Conn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		err = c.AwaitRoom()
		n += c.Offer(p[n:])
	}
	return n, err
}
