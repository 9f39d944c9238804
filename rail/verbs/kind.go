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

// Kind makes connections over RDMA ports. It is safe from any goroutine.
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

// New returns a kind with the configuration; it has no resources of its own, and needs neither library nor card to be made.
func New(cfg Config) *Kind { return &Kind{cfg: cfg} }

// Name is rail.KindVerbs.
func (k *Kind) Name() string { return rail.KindVerbs }

// Listen takes connections at a binding's RDMA port: at the address of that port, and the TCP port of b.Address (":0" or empty:
// the system chooses). A b.Address with an IP address names the RDMA port by it. Errors wrap one of this package's where the port
// cannot be used, and name the address where it cannot be listened at.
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

// pathOf returns the path that a binding selects, and where to listen for its wire-up.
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

// Address is where a port listens for its wire-up: that of its GID, and on InfiniBand that of its network card (IPoIB).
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

// ipoib gives the first address of an InfiniBand port's network card.
func ipoib(p Port) (netip.Addr, error) {
	dir := filepath.Join(sysfs, p.Device, "device", "net")
	names, _ := os.ReadDir(dir) // none where there is no such card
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

// Dial connects the RDMA port that has local's address ("ip" or "ip:port", the latter not used) to the one whose wire-up listens
// at remote. The error says which of the two addresses it could not use.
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

// Accept gives the next connection, or an error: net.ErrClosed after Close; any other may pass, so the caller waits a
// little and asks again.
func (l *listener) Accept() (rail.Conn, error) {
	c, err := l.l.Accept()
	if err != nil {
		return nil, fmt.Errorf("verbs: accept at %s: %w", l.Addr(), err)
	}
	if _, err := c.Write([]byte(greeting)); err != nil { // a fresh socket has room for it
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

// greeting is what an acceptor says before the handshake: no other kind of rail begins so.
const greeting = "verbs/1\n"
