package admin

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// requestGrace is how long a connection is safe from eviction after its start and after each authorized request, so that a burst of valid
// clients does not evict its own members.
const requestGrace = 100 * time.Millisecond

// limitedListener keeps at most maxConnections open. At that limit it closes one that is not serving an authorized request, so that
// neither idle clients nor those without the token can occupy them all. If there is none, new connections wait.
type limitedListener struct {
	net.Listener
	slots chan struct{}
	over  chan struct{}
	once  sync.Once

	mu sync.Mutex
	// The candidates for eviction, oldest first. An anonymous one has made no authorized request, and an idle one waits for its next.
	anonymous, idle []*limitedConn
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
	c := &limitedConn{Conn: inner, listener: l, since: time.Now()}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.anonymous = append(l.anonymous, c)
	return c, nil
}

// takeSlot waits for a free slot. It returns false if the listener is closed first.
func (l *limitedListener) takeSlot() bool {
	for {
		var retry <-chan time.Time
		if len(l.slots) == cap(l.slots) {
			if oldest, wait := l.nextToEvict(); wait > 0 {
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

// nextToEvict returns the oldest candidate of the more numerous sort, so that neither sort crowds out the other. If wait is positive,
// nothing may be evicted yet.
func (l *limitedListener) nextToEvict() (c *limitedConn, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	candidates := l.anonymous
	if len(l.idle) > len(candidates) {
		candidates = l.idle
	}
	if len(candidates) == 0 {
		return nil, requestGrace
	}
	return candidates[0], requestGrace - time.Since(candidates[0].since)
}

// setState moves c to the list of candidates that its new state has, if any.
func (l *limitedListener) setState(c *limitedConn, state connState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.state == connClosed || state == connIdle && c.state != connServing {
		return
	}
	isC := func(other *limitedConn) bool { return other == c }
	l.anonymous = slices.DeleteFunc(l.anonymous, isC)
	l.idle = slices.DeleteFunc(l.idle, isC)
	c.state = state
	if state == connIdle {
		c.since = time.Now()
		l.idle = append(l.idle, c)
	}
}

// Close implements net.Listener.
func (l *limitedListener) Close() error {
	l.once.Do(func() { close(l.over) })
	return l.Listener.Close()
}

type connState int

const (
	connAnonymous connState = iota
	connServing             // an authorized request
	connIdle                // after one
	connClosed
)

type limitedConn struct {
	net.Conn
	listener *limitedListener
	once     sync.Once

	// These are guarded by the listener's mu.
	state connState
	since time.Time
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.listener.setState(c, connClosed)
		<-c.listener.slots
	})
	return err
}

type connKey struct{}

// withConn is the server's ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// markAuthorized protects the connection of a request from eviction, until it has been answered.
func markAuthorized(request context.Context) {
	if c, ok := request.Value(connKey{}).(*limitedConn); ok {
		c.listener.setState(c, connServing)
	}
}

// noteState is the server's ConnState.
func (s *Server) noteState(conn net.Conn, state http.ConnState) {
	s.silent.note(conn, state)
	if c, ok := conn.(*limitedConn); ok && state == http.StateIdle {
		c.listener.setState(c, connIdle)
	}
}
