package node

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"railyard/examples/replicator/replica"
)

// v0.1.0 forwards a client's bytes to the primary, and disconnects the client when the primary changes. This file speaks that
// protocol in both roles, for rolling upgrades.

const (
	proxyService = "nbd"
	proxyBuffer  = 256 << 10

	// The primary's first byte on a stream.
	taken   byte = 1
	refused byte = 2
)

var errNotPrimary = errors.New("that node is not the primary")

// serveProxied serves a client of an old node, if this node is the primary.
func (f *front) serveProxied(c net.Conn) {
	defer c.Close()
	answer := refused
	if stand, _ := f.n.member.Stand(); stand.Leads && f.ctx.Err() == nil {
		answer = taken
	}
	_ = c.SetWriteDeadline(time.Now().Add(answerTime))
	_, err := c.Write([]byte{answer})
	_ = c.SetWriteDeadline(time.Time{})
	if err == nil && answer == taken {
		f.serve(f.server, c)
	}
}

func (f *front) dialProxy(ctx context.Context, primary replica.Name) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	c, err := f.n.node.Dial(ctx, string(primary), proxyService)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	var answer [1]byte
	if _, err := io.ReadFull(c, answer[:]); err != nil || answer[0] != taken {
		_ = c.Close()
		return nil, errors.Join(errNotPrimary, err)
	}
	return c, nil
}

// proxy forwards a client to an old primary until that closes the stream or is replaced. The caller closes c.
func (f *front) proxy(c net.Conn) {
	stand, changed := f.n.member.Stand()
	primary, err := f.dialProxy(f.ctx, stand.Primary)
	if err != nil {
		return
	}
	defer primary.Close()
	forward := func(to io.Writer, from io.Reader) {
		_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, proxyBuffer))
	}
	f.work.Go(func() {
		forward(primary, c)
		_ = primary.(interface{ CloseWrite() error }).CloseWrite() // replies are still due after the client's half-close
	})
	done := make(chan struct{})
	f.work.Go(func() {
		forward(c, primary)
		close(done)
	})
	select {
	case <-done:
	case <-changed:
	case <-f.ctx.Done():
	}
}
