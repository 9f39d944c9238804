package actorstest

import (
	"context"
	"net"
	"sync"
	"weak"

	"railyard/rail"
	"railyard/rail/railtest"
)

// host is one incarnation's access to the network. Like a kernel, it closes whatever a dead process had open.
type host struct {
	rail.Kind
	network *railtest.Network

	mu      sync.Mutex
	closers []func()
	crashed bool
}

// own registers something that is open. After a crash it closes it, and returns an error.
func (h *host) own(closer func()) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.crashed {
		closer()
		return net.ErrClosed
	}
	h.closers = append(h.closers, closer)
	return nil
}

// ownConn holds the connection weakly. One that has ended would otherwise keep the node at its other end in memory.
func (h *host) ownConn(conn rail.Conn, err error) (rail.Conn, error) {
	if err != nil {
		return nil, err
	}
	held := weak.Make(conn.(*railtest.Conn))
	err = h.own(func() {
		if c := held.Value(); c != nil {
			c.Kill()
		}
	})
	if err != nil {
		return nil, err
	}
	return conn, nil
}

func (h *host) crash() {
	h.mu.Lock()
	closers := h.closers
	h.closers, h.crashed = nil, true
	h.mu.Unlock()
	for _, closer := range closers {
		closer()
	}
}

// Dial implements rail.Kind.
func (h *host) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	return h.ownConn(h.Kind.Dial(ctx, local, remote))
}

// Listen implements rail.Kind.
func (h *host) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	l, err := h.Kind.Listen(ctx, b)
	if err != nil {
		return nil, err
	}
	return listener{l, h}, h.own(func() { l.Close() })
}

type listener struct {
	rail.Listener
	host *host
}

// Accept implements rail.Listener.
func (l listener) Accept() (rail.Conn, error) { return l.host.ownConn(l.Listener.Accept()) }

// Network lets the project's own simulators set faults that Cluster does not offer.
func (h *host) Network() *railtest.Network { return h.network }
