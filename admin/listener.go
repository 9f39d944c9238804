package admin

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// requestGrace is how long a new connection is safe from eviction, so that a burst of valid clients does not evict its own members.
const requestGrace = 100 * time.Millisecond

// limitedListener keeps at most maxConnections open. At that limit it closes the oldest connection that has made no authorized request,
// so that clients without the token cannot occupy them all. If there is none, new connections wait.
type limitedListener struct {
	net.Listener
	slots chan struct{}
	over  chan struct{}
	once  sync.Once

	mu        sync.Mutex
	anonymous []*limitedConn // guarded by mu; oldest first
}

func limited(l net.Listener) net.Listener {
	return &limitedListener{Listener: l, slots: make(chan struct{}, maxConnections), over: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	inner, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if !l.takeSlot() {
		_ = inner.Close()
		return nil, net.ErrClosed
	}
	c := &limitedConn{Conn: inner, listener: l, accepted: time.Now()}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.anonymous = append(l.anonymous, c)
	return c, nil
}

// takeSlot waits for a free slot. It returns false if the listener is closed first.
func (l *limitedListener) takeSlot() bool {
	for {
		var retry <-chan time.Time
		if oldest := l.oldestAnonymous(); oldest != nil && len(l.slots) == cap(l.slots) {
			if wait := requestGrace - time.Since(oldest.accepted); wait > 0 {
				retry = time.After(wait)
			} else {
				_ = oldest.Close()
			}
		}
		select {
		case l.slots <- struct{}{}:
			return true
		case <-l.over:
			return false
		case <-retry:
		}
	}
}

func (l *limitedListener) oldestAnonymous() *limitedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.anonymous) == 0 {
		return nil
	}
	return l.anonymous[0]
}

// exempt removes c from the candidates for eviction.
func (l *limitedListener) exempt(c *limitedConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.anonymous = slices.DeleteFunc(l.anonymous, func(other *limitedConn) bool { return other == c })
}

// Close implements net.Listener.
func (l *limitedListener) Close() error {
	l.once.Do(func() { close(l.over) })
	return l.Listener.Close()
}

type limitedConn struct {
	net.Conn
	listener *limitedListener
	accepted time.Time
	once     sync.Once
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.listener.exempt(c)
		<-c.listener.slots
	})
	return err
}

type connKey struct{}

// withConn is the server's ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// markAuthorized protects the connection of a request from eviction.
func markAuthorized(request context.Context) {
	if c, ok := request.Value(connKey{}).(*limitedConn); ok {
		c.listener.exempt(c)
	}
}
