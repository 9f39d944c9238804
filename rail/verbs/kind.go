package verbs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"railyard/rail"
)

// Config holds what all connections of a Kind share. Every zero value is a default.
type Config struct {
	// MaxPinned bounds the bytes that one connection registers, its own buffers included. Memory that does not fit is copied.
	// Setting it implies PrivateDomains. 0: no limit but the kernel's.
	MaxPinned uint64
	// MaxPinnedTotal bounds the application memory that all connections register together. Their own buffers do not count, so that
	// a rail can always reconnect. Memory that does not fit is copied. 0: no limit but the kernel's.
	MaxPinnedTotal uint64
	// PrivateDomains gives every session its own protection domain and registrations, even if the device has memory windows.
	PrivateDomains bool
}

// Kind makes connections over RDMA ports. It is safe for concurrent use.
type Kind struct {
	cfg      Config
	counters counters
	state    atomic.Pointer[state] // behind a pointer, so that Kind stays comparable and its zero value usable
}

// state is what the connections of a Kind share.
type state struct {
	domains domains
	// listening maps the address of each listener to its path, which connections dialed from there use too.
	listening sync.Map
}

func (k *Kind) common() *state {
	if k.state.Load() == nil {
		k.state.CompareAndSwap(nil, new(state))
	}
	return k.state.Load()
}

var _ rail.Kind = (*Kind)(nil)

// New returns a Kind. It holds no resources of its own, and needs neither the library nor an HCA until it is used.
func New(cfg Config) *Kind { return &Kind{cfg: cfg} }

// Name is rail.KindVerbs.
func (k *Kind) Name() string { return rail.KindVerbs }

// Unreleased is for a shutdown that has run out of time. It returns nil if the Kind has never been used. Otherwise the error lists the
// ports that are still open, and wraps rma.ErrStillMapped if application memory is registered with any.
//
// Plumbing: applications do not need it.
func (k *Kind) Unreleased() error {
	if s := k.state.Load(); s != nil {
		return s.domains.unreleased()
	}
	return nil
}

// Listen accepts connections at the IP address of a binding's RDMA port, on the TCP port of b.Address. If that is ":0" or empty, the
// kernel chooses. Without a device, the IP address in b.Address selects the RDMA port. The error wraps one of this package's if the port
// is unusable.
func (k *Kind) Listen(ctx context.Context, b rail.Binding) (rail.Listener, error) {
	if err := Available(); err != nil {
		return nil, err
	}
	p, address, err := pathOf(b)
	if err != nil {
		return nil, err
	}
	lc := net.ListenConfig{KeepAlive: -1}
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("verbs: %s is in use by another listener; free it or choose another port: %w", address, err)
	case err != nil:
		return nil, fmt.Errorf("verbs: cannot listen for connection setup of %s at %s: %w", p.port, address, err)
	}
	k.common().listening.Store(l.Addr().String(), p)
	return &listener{kind: k, l: l, path: p}, nil
}

// pathOf returns the path that a binding selects, and the address at which to listen for connection setup.
func pathOf(b rail.Binding) (path, string, error) {
	if b.Device == "" {
		p, err := pathAt(sysfs, b.Address, b.Fabric)
		return p, b.Address, err
	}
	p, err := findPath(sysfs, b.Device, b.Port, b.Fabric)
	if err != nil {
		return p, "", err
	}
	ip, err := p.port.Address()
	if err != nil {
		return p, "", err
	}
	_, tcp, _ := strings.Cut(b.Address, ":")
	if tcp == "" {
		tcp = "0"
	}
	return p, net.JoinHostPort(ip.String(), tcp), nil
}

// pathFrom returns the path for dialing from a local address.
func (k *Kind) pathFrom(local string) (path, error) {
	if p, ok := k.common().listening.Load(local); ok {
		return p.(path).refresh()
	}
	return pathAt(sysfs, local, rail.Fabric{})
}

// Address returns the IP address for connection setup: that of the port's GID, or on InfiniBand that of its IPoIB interface.
func (p Port) Address() (netip.Addr, error) {
	if !p.Ethernet {
		return ipoib(p)
	}
	if !p.HasGID {
		return netip.Addr{}, fmt.Errorf("%s: %w", p, ErrNoGID)
	}
	ip := netip.AddrFrom16(p.GID).Unmap()
	if ip.IsLinkLocalUnicast() {
		ip = ip.WithZone(p.Netdev)
	}
	return ip, nil
}

// ipoib returns the first address of an InfiniBand port's IPoIB interface.
func ipoib(p Port) (netip.Addr, error) {
	dir := filepath.Join(sysfs, p.Device, "device", "net")
	names, _ := os.ReadDir(dir) // empty if there is no such interface
	for _, name := range names {
		if read(dir, name.Name(), "dev_port") != strconv.Itoa(p.Port-1) {
			continue
		}
		card, err := net.InterfaceByName(name.Name())
		if err != nil {
			continue
		}
		addresses, _ := card.Addrs()
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && !prefix.Addr().IsLinkLocalUnicast() {
				return prefix.Addr().Unmap(), nil
			}
		}
	}
	return netip.Addr{}, fmt.Errorf("%s: %w", p, ErrNoIPoIB)
}

// Dial connects the RDMA port with the IP address of local ("ip" or "ip:port") to the listener at remote. The error names the address
// that it could not use.
func (k *Kind) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	if err := Available(); err != nil {
		return nil, fmt.Errorf("verbs: cannot reach %s: %w", remote, err)
	}
	p, err := k.pathFrom(local)
	if err != nil {
		return nil, fmt.Errorf("verbs: cannot reach %s from %q: %w", remote, local, err)
	}
	port := p.port
	ip, err := port.Address()
	if err != nil {
		return nil, fmt.Errorf("verbs: cannot reach %s from %s: %w", remote, port, err)
	}
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)), KeepAlive: -1}
	d.SetMultipathTCP(false)
	c, err := d.DialContext(ctx, "tcp", remote)
	if err != nil {
		return nil, fmt.Errorf("verbs: connection setup of %s cannot reach %s from %s: %w", port, remote, local, err)
	}
	return k.carry(c.(*net.TCPConn), p, true), nil
}

type listener struct {
	kind *Kind
	l    net.Listener
	path path
}

// Accept returns the next connection. The error is net.ErrClosed after Close. Any other may be temporary, so the caller retries.
func (l *listener) Accept() (rail.Conn, error) {
	c, err := l.l.Accept()
	if err != nil {
		return nil, fmt.Errorf("verbs: accept at %s: %w", l.Addr(), err)
	}
	if _, err := c.Write([]byte(greeting)); err != nil { // it fits into a new socket's buffer
		_ = c.Close()
		return nil, fmt.Errorf("verbs: client disconnected from %s: %w", l.Addr(), err)
	}
	return l.kind.carry(c.(*net.TCPConn), l.path, false), nil
}

func (l *listener) Addr() string { return l.l.Addr().String() }

func (l *listener) Close() error {
	l.kind.common().listening.Delete(l.Addr())
	return l.l.Close()
}

// greeting is what an acceptor sends before the handshake. No other transport begins with it.
const greeting = "verbs/1\n"
