// Package network is an in-memory network for virtual time that nodes of different releases can share, which railtest's types rule out.
// It is also cheaper: a long, fast link needs few timers and no ring.
package network

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// Link is the path between two hosts.
type Link struct {
	Delay time.Duration // one way
	Rate  int           // bytes per second, of each connection in each direction
}

// Network connects hosts.
type Network struct {
	link     func(a, b int) Link
	constant []byte

	// mu guards the rest, and all hosts and connections.
	mu        sync.Mutex
	listeners map[string]*Listener
	conns     []*Conn // both ends of each, unless they were closed before the last outage
	outages   []*outage
	fast      bool
}

// New returns a network. Bytes that are written from the slice constant, which must never change, are not copied.
func New(link func(a, b int) Link, constant []byte) *Network {
	return &Network{link: link, constant: constant, listeners: make(map[string]*Listener)}
}

// Unthrottle removes the limits on the rates of all links.
func (n *Network) Unthrottle() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fast = true
}

func (n *Network) isConstant(b []byte) bool {
	return uintptr(unsafe.Pointer(unsafe.SliceData(b)))-uintptr(unsafe.Pointer(unsafe.SliceData(n.constant))) < uintptr(len(n.constant))
}

// Host is one process's access to the network.
type Host struct {
	net          *Network
	index        int
	frozen, dead bool
}

// Host adds a host, whose index selects its links.
func (n *Network) Host(index int) *Host { return &Host{net: n, index: index} }

// Crash resets the host's connections, and refuses new ones.
func (h *Host) Crash() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.dead = true
	for _, c := range h.net.conns {
		if c.host == h {
			c.reset()
		}
	}
}

// Freeze stops all I/O of the host for good. Bytes for it arrive until its buffers are full, and dials to it hang.
func (h *Host) Freeze() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.frozen = true
}

// Dial connects to a listener, which takes a round trip.
func (h *Host) Dial(ctx context.Context, local, remote string) (*Conn, error) {
	ends := path{nicAt(local), nicAt(remote)}
	for wait := time.Duration(0); ; {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		h.net.mu.Lock()
		l := h.net.listeners[remote]
		cut := h.net.outageOn(ends)
		switch {
		case cut != nil && !cut.rejects || h.frozen || l.host.frozen:
			wait = time.Second
		case wait == 0:
			wait = 2 * h.net.link(h.index, l.host.index).Delay
		case cut != nil || h.dead || l.host.dead || l.closed:
			h.net.mu.Unlock()
			return nil, syscall.ECONNREFUSED
		default:
			near, far := h.newConn(ends, local, remote), l.host.newConn(ends, remote, local)
			near.peer, far.peer = far, near
			l.queue = append(l.queue, far)
			signal(l.ready)
			h.net.mu.Unlock()
			return near, nil
		}
		h.net.mu.Unlock()
	}
}

// Listener accepts connections at an address.
type Listener struct {
	host    *Host
	address string
	ready   chan struct{}
	queue   []*Conn
	closed  bool
}

// Listen takes an address.
func (h *Host) Listen(address string) *Listener {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	l := &Listener{host: h, address: address, ready: make(chan struct{}, 1)}
	h.net.listeners[address] = l
	return l
}

// Accept waits for a connection.
func (l *Listener) Accept() (*Conn, error) {
	mu := &l.host.net.mu
	mu.Lock()
	defer mu.Unlock()
	for len(l.queue) == 0 && !l.closed {
		mu.Unlock()
		<-l.ready
		mu.Lock()
	}
	if l.closed {
		return nil, net.ErrClosed
	}
	c := l.queue[0]
	l.queue = l.queue[1:]
	return c, nil
}

func (l *Listener) Addr() string { return l.address }

func (l *Listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.closed = true
	signal(l.ready)
	return nil
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
