package relay

import (
	"context"
	"net"

	"railyard/examples/replicator/internal/client"
	"railyard/examples/replicator/internal/member"
)

// link is a session's attachment to the primary of one epoch.
type link struct {
	target
	welcome
	close    func()
	broken   chan struct{} // a request has failed on it; holds one signal
	replaced chan struct{} // closed when the session has its next link
}

// attach makes one attempt to reach the primary. It gives up early when changed is closed.
func (r *Relay) attach(ctx context.Context, h hello, stand member.Stand, changed <-chan struct{}) (l *link, err error) {
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	l = &link{close: func() {}, broken: make(chan struct{}, 1), replaced: make(chan struct{})}
	if stand.Leads {
		l.welcome, err = r.admit(ctx, h)
		l.target = r.target(l.welcome, h, stand.Primary)
		return l, err
	}
	conn, err := r.dial(ctx, stand.Primary)
	if err != nil {
		return nil, err
	}
	if err = l.handshake(ctx, conn, h); err != nil {
		_ = conn.Close()
	}
	return l, err
}

func (l *link) handshake(ctx context.Context, conn net.Conn, h hello) (err error) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := send(conn, h); err != nil {
		return err
	}
	if l.welcome, err = receive[welcome](conn); err != nil {
		return err
	}
	c, err := client.Attach(ctx, conn, "")
	if err != nil {
		return err
	}
	l.target = remote{c}
	l.close = func() {
		_ = conn.Close() // first, so that nothing waits for a dead peer
		c.Close()
	}
	return nil
}
