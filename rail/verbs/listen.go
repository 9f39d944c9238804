package verbs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"railyard/rail"
	"railyard/rail/nic"
)

// greeting is what an acceptor sends before the handshake. No other transport begins with it.
const greeting = "verbs/1\n"

// Listen accepts connections at an IP address of a binding's RDMA port. b.Address is ":port" for the port's default address, or
// "ip:port". If it is empty or its port is 0, the kernel chooses the TCP port. Without a device, the IP address selects the RDMA port. The
// error wraps one of this package's if the port is unusable.
func (k *Kind) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	if first := k.listenerFor(b); first != nil && nic.Pinned(ctx) {
		return first.listenPinned(ctx, b.Address)
	}
	p, address, err := pathOf(b)
	if err != nil {
		return nil, err
	}
	if err := checkAccess(p.port.Device); err != nil {
		return nil, err
	}
	return k.listen(ctx, p, address, pinControl(ctx))
}

// listenerFor returns an open listener with the RDMA port, settings and IP address of a binding, or nil. It prefers the same TCP port.
func (k *Kind) listenerFor(b rail.Binding) *listener {
	if l, ok := k.common().listening.Load(b.Address); ok {
		return l.(*listener)
	}
	at, _ := netip.ParseAddrPort(b.Address) // an invalid address matches none
	for _, value := range k.common().listening.Range {
		l := value.(*listener)
		if l.path.source == at.Addr() && l.path.port.String() == b.String() && l.path.fabric == b.Fabric {
			return l
		}
	}
	return nil
}

func (k *Kind) listen(ctx context.Context, p path, address string, control socketControl) (rail.Listener, error) {
	lc := net.ListenConfig{KeepAlive: -1, Control: control}
	lc.SetMultipathTCP(false)
	socket, err := lc.Listen(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("verbs: %s is in use by another listener; free it or choose another port: %w", address, err)
	case err != nil:
		return nil, fmt.Errorf("verbs: cannot listen for connection setup of %s at %s: %w", p.port, address, err)
	}
	l := &listener{kind: k, l: socket.(*net.TCPListener), path: p}
	k.common().listening.LoadOrStore(l.Addr(), l)
	return l, nil
}

type socketControl func(network, address string, raw syscall.RawConn) error

// pinControl binds a new socket to the NIC that ctx names, if it names one.
func pinControl(ctx context.Context) socketControl {
	return func(_, _ string, raw syscall.RawConn) error { return nic.Pin(ctx, raw) }
}

type listener struct {
	kind *Kind
	l    *net.TCPListener
	path path
}

// listenPinned opens a further listener for the same path, bound to the NIC that ctx names. It does not look the port up, which may be
// down or hung. If address is l's own, the two share it, and the kernel gives the new one the connections that arrive on that NIC.
func (l *listener) listenPinned(ctx context.Context, address string) (rail.Listener, error) {
	if address != l.Addr() {
		return l.kind.listen(ctx, l.path, address, pinControl(ctx))
	}
	return l.kind.listen(ctx, l.path, address, func(_, _ string, raw syscall.RawConn) error {
		first, err := l.l.SyscallConn()
		if err != nil {
			return err
		}
		return errors.Join(nic.SharePort(first), nic.SharePort(raw), nic.Pin(ctx, raw))
	})
}

// Accept returns the next connection. The error is net.ErrClosed after Close. Any other may be temporary, so the caller retries.
func (l *listener) Accept() (rail.Conn, error) {
	for {
		c, err := l.l.AcceptTCP()
		if err != nil {
			return nil, fmt.Errorf("verbs: accept at %s: %w", l.Addr(), err)
		}
		if _, err := c.Write([]byte(greeting)); err == nil { // it fits into a new socket's buffer
			return l.kind.carry(c, l.path, false), nil
		}
		_ = c.Close() // the client has gone, which is no fault of the listener
	}
}

func (l *listener) Addr() string { return l.l.Addr().String() }

func (l *listener) Close() error {
	l.kind.common().listening.CompareAndDelete(l.Addr(), l)
	return l.l.Close()
}
