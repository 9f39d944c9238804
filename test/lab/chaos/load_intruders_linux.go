package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"railyard/internal/support/certs"
	"railyard/wire"
)

// intruders opens unauthenticated connections: some send garbage, some nothing, some a TLS hello, and some an untrusted certificate.
type intruders struct {
	hello     []byte      // a recorded ClientHello
	untrusted *tls.Config // with a certificate that the node does not trust
	calls     sync.WaitGroup
	next      int
	failed    atomic.Uint64 // connections that could not be opened
}

const (
	// strangerHosts is the number of source addresses. Every second connection comes from the peers' address, which is never blocked.
	strangerHosts = 16
	// strangerPatience is how long a connection stays open unless the node closes it.
	strangerPatience = 2 * time.Second
)

func newIntruders() (*intruders, error) {
	a, err := certs.New("nobody")
	if err != nil {
		return nil, err
	}
	untrusted, err := a.Node("127.0.0.1")
	if err != nil {
		return nil, err
	}
	untrusted.InsecureSkipVerify = true // only the node verifies
	untrusted.NextProtos = []string{"railyard/1"}
	near, far := net.Pipe()
	recorded := make(chan []byte, 1)
	go func() {
		b := make([]byte, 4<<10)
		n, _ := far.Read(b) // an empty read is reported below
		_ = far.Close()
		recorded <- b[:n]
	}()
	if err := tls.Client(near, untrusted).Handshake(); err == nil {
		return nil, errors.New("a handshake with nobody has succeeded")
	}
	c := &intruders{untrusted: untrusted, hello: <-recorded}
	if len(c.hello) == 0 {
		return nil, errors.New("a TLS client said nothing")
	}
	return c, nil
}

// call opens n connections at a steady rate, and does not wait for them to end.
func (c *intruders) call(to string, n int) {
	tick := time.NewTicker(strangerEvery)
	defer tick.Stop()
	for range n {
		<-tick.C
		i := c.next
		c.next++
		c.calls.Go(func() {
			if err := c.visit(to, i); err != nil {
				c.failed.Add(1)
			}
		})
	}
}

// wait waits until all connections have ended.
func (c *intruders) wait() { c.calls.Wait() }

// visit runs one connection. It fails only if the dial does.
func (c *intruders) visit(to string, i int) error {
	host := net.IPv4(127, 0, 0, 1)
	if i%2 == 1 {
		host = net.IPv4(127, 0, 1, byte(1+i/2%strangerHosts))
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: host}}
	ctx, done := context.WithTimeout(context.Background(), strangerPatience)
	defer done()
	conn, err := dialer.DialContext(ctx, "tcp", to)
	if err != nil {
		return fmt.Errorf("stranger %d: %w", i, err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(strangerPatience)) // it has just been opened
	// The node may end the connection in any way, so errors are ignored.
	switch way := i / 2 % 10; {
	case way < 4:
		_, _ = conn.Write([]byte("not a word of a hello, however long one waits for it to make any sense at all"))
	case way < 7: // sends nothing
	case way < 9:
		_, _ = conn.Write(c.hello)
	default:
		if wire.ReadHandshake(conn, wire.KindChallenge, &wire.Challenge{}) == nil {
			_ = tls.Client(conn, c.untrusted).HandshakeContext(ctx)
		}
	}
	_, _ = io.Copy(io.Discard, conn)
	return nil
}
