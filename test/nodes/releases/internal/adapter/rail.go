package adapter

import (
	"context"
	"sync"
	"time"

	"railyard/rail"
	"railyard/rma"
	"railyard/test/nodes/releases/internal/network"
)

// kind makes rails on the simulated network.
type kind struct{ host *network.Host }

func (kind) Name() string { return "simulated" }

func (k kind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	return newConn(k.host.Dial(ctx, local, remote))
}

func (k kind) Listen(_ context.Context, b rail.Binding) (rail.Listener, error) {
	return listener{k.host.Listen(b.Address)}, nil
}

type listener struct{ *network.Listener }

func (l listener) Accept() (rail.Conn, error) { return newConn(l.Listener.Accept()) }

// conn moves bytes between a connection and a rail.Link.
type conn struct {
	*network.Conn
	kick    chan struct{}
	link    rail.Link
	running sync.WaitGroup

	writing sync.Mutex
	gather  rma.Gather
}

func newConn(c *network.Conn, err error) (rail.Conn, error) {
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, kick: make(chan struct{}, 1)}, nil
}

func (c *conn) Run(link rail.Link, lost func(error)) {
	_ = c.SetDeadline(time.Time{})
	c.link = link
	c.running.Go(func() {
		if err := c.read(); !c.isKilled() {
			lost(err)
		}
	})
	c.running.Go(func() {
		for {
			select {
			case <-c.kick:
			case <-c.Killed():
				return
			}
			for c.write() {
				if c.AwaitRoom() != nil {
					return
				}
			}
		}
	})
}

func (c *conn) isKilled() bool {
	select {
	case <-c.Killed():
		return true
	default:
		return false
	}
}

func (c *conn) read() error {
	var plan rma.Scatter
	for {
		b, err := c.Peek()
		if err != nil {
			return err
		}
		n, err := rail.Land(c.link, &plan, b)
		if err != nil {
			return err
		}
		c.Discard(n)
	}
}

// write reports whether it has stopped because the connection is full.
func (c *conn) write() (full bool) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for g := &c.gather; !full && c.link != nil && !c.isKilled() && c.link.Fill(g); {
		size := g.Size()
		g.Acquire()
		n := c.Offer(g.Bufs...)
		g.Release()
		err := c.link.Wrote(g, n)
		g.Reset()
		if err != nil { // the session has given up this connection
			c.Kill()
		}
		full = n < size
	}
	return full
}

func (c *conn) Kick() {
	select {
	case c.kick <- struct{}{}:
	default:
	}
}

func (c *conn) WriteNow() {
	if c.write() {
		c.Kick()
	}
}

func (c *conn) Close() {
	c.Kill()
	c.running.Wait()
	c.writing.Lock()
	defer c.writing.Unlock()
}
