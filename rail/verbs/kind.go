package verbs

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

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
	// listening has the listeners by address. A connection that is dialed from such an address uses its path.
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

// pathOf returns the path that a binding selects, and the address at which to listen for connection setup.
func pathOf(b rail.Binding) (path, string, error) {
	if b.Device == "" {
		p, err := pathAt(sysfs, b.Address, b.Fabric)
		return p, b.Address, err
	}
	if at, err := netip.ParseAddrPort(b.Address); err == nil && !at.Addr().IsUnspecified() {
		p, err := path{port: Port{Device: b.Device, Port: b.Port}, fabric: b.Fabric, source: at.Addr()}.refresh(sysfs)
		return p, b.Address, err
	}
	p, err := findPath(sysfs, b.Device, b.Port, b.Fabric)
	_, tcp, _ := strings.Cut(b.Address, ":")
	return p, net.JoinHostPort(p.source.String(), cmp.Or(tcp, "0")), err
}

// pathFrom returns the path for dialing from a local address.
func (k *Kind) pathFrom(local string) (path, error) {
	if l, ok := k.common().listening.Load(local); ok {
		return l.(*listener).path.refresh(sysfs)
	}
	return pathAt(sysfs, local, rail.Fabric{})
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
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(p.source, 0)), KeepAlive: -1, Control: pinControl(ctx)}
	d.SetMultipathTCP(false)
	c, err := d.DialContext(ctx, "tcp", remote)
	if err != nil {
		return nil, fmt.Errorf("verbs: connection setup of %s cannot reach %s from %s: %w", p.port, remote, local, err)
	}
	return k.carry(c.(*net.TCPConn), p, true), nil
}
