package stream

import (
	"fmt"
	"net"
	"sync"

	"railyard/internal/base/escape"
	"railyard/internal/base/shutdown"
	"railyard/rma"
)

// listener queues the incoming streams of one service until they are accepted.
type listener struct {
	table   *Table
	service string
	queue   chan *stream
	done    chan struct{}
	once    sync.Once

	mu sync.Mutex
	// claimed counts the streams in the queue, and those on their way into it. Owner: mu.
	claimed int
}

// Listen accepts streams for a service.
func (t *Table) Listen(service string) (net.Listener, error) {
	if service == "" || len(service) > MaxService {
		return nil, fmt.Errorf("listening for %q: %w", escape.Cut(service), ErrServiceName)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.cfg.Phase.Reached(shutdown.ClosingStreams):
		return nil, fmt.Errorf("listening for %q: %w", service, rma.ErrShutdown)
	case t.listeners[service] != nil:
		return nil, fmt.Errorf("listening for %q: %w", service, ErrServiceInUse)
	}
	l := &listener{table: t, service: service, queue: make(chan *stream, Backlog), done: make(chan struct{})}
	t.listeners[service] = l
	return l, nil
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case <-l.done:
	default:
		select {
		case s := <-l.queue:
			l.taken()
			return s, nil
		case <-l.done:
		}
	}
	return nil, &net.OpError{Op: "accept", Net: streamNetwork, Addr: l.Addr(), Err: net.ErrClosed}
}

// Close implements net.Listener. Streams that have not been accepted are reset.
func (l *listener) Close() error {
	err := net.ErrClosed
	l.once.Do(func() {
		err = nil
		t := l.table
		t.mu.Lock()
		delete(t.listeners, l.service)
		t.mu.Unlock()
		l.mu.Lock()
		close(l.done)
		l.mu.Unlock()
		l.drain()
	})
	if err != nil {
		return &net.OpError{Op: "close", Net: streamNetwork, Addr: l.Addr(), Err: err}
	}
	return nil
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return streamAddr{l.table.node.Address(), l.service} }

// claim reserves a place in the queue, so that the caller can add a stream without blocking.
func (l *listener) claim() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isClosed(l.done) || l.claimed == Backlog {
		return false
	}
	l.claimed++
	return true
}

func (l *listener) taken() {
	l.mu.Lock()
	l.claimed--
	l.mu.Unlock()
}

// drain resets the queued streams of a closed listener.
func (l *listener) drain() {
	for {
		select {
		case s := <-l.queue:
			l.taken()
			_ = s.close(byListener) // cannot fail: no user has had the stream to close it
		default:
			return
		}
	}
}
