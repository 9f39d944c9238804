package nics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/errs"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// Config is what a Tracker needs from its node. Only Bindings and Look may be empty.
type Config struct {
	// Bindings selects the NICs. If it is empty, all usable ones are used.
	Bindings []rail.Binding
	// Kinds are the transports, by name.
	Kinds map[string]rail.Kind
	// Look lists the host's NICs. The default asks the kernel.
	Look func() (rail.Host, error)
	// RemoveAfter is how long a device may be missing before its listener is closed.
	RemoveAfter time.Duration

	// Serve accepts connections until the listener is closed. It is called through Go, with the device's advertised address, or
	// with "" if that is each connection's local address.
	Serve func(l rail.Listener, advertised string)
	// Changed is called after the devices or the kernel's routes have changed. returned lists the bound addresses of the devices that
	// were missing and are back.
	Changed func(returned []string)

	// Go starts a goroutine that the node's shutdown waits for.
	Go func(func())
	// Now is the node's monotonic clock.
	Now    func() time.Duration
	Events *rail.Events
	Log    *zap.Logger
}

// Tracker keeps a listener on each of the node's devices. Its methods are safe for concurrent use.
type Tracker struct {
	cfg     Config
	ctx     context.Context
	current atomic.Pointer[Snapshot]
	// watchingRoutes is set while a goroutine receives the kernel's route changes.
	watchingRoutes atomic.Bool
	// routesChanged is set from a route change until Config.Changed has been called for it.
	routesChanged atomic.Bool
	destinations  destinations
	// notice is the latest report of a change, which knows the host's NICs without asking the kernel.
	notice atomic.Pointer[rail.CardsChanged]
	// gidsSettleAt is when the GID tables will reflect that change, by Config.Now.
	gidsSettleAt atomic.Int64

	// Open sets these fields. name is the binding whose address names the node, unless that is explicit, and namePort its port.
	catchAll        *catchAll
	catchAllFailure []rail.Event
	name            []rail.Binding
	namePort        uint16
	ports           []*port

	mu sync.Mutex // guards the fields below
	// devices is modified only by the one running scan, which may therefore read it without the lock.
	devices  []*device
	timer    *time.Timer // starts the next scheduled scan
	scanning bool        // a goroutine runs scanLoop
	dirty    bool        // the host has changed since the current scan began
	closed   bool
	// adopted are the addresses that peers have reached through the catch-all. waiters are closed after the next scan.
	adopted []netip.Addr
	waiters []chan struct{}
}

// device is a local address with an open listener.
type device struct {
	presence
	want       *want        // as of the latest scan that wanted the device
	bound      rail.Binding // the requested binding, with the listener's actual address
	advertised *wire.Device
	listener   rail.Listener
	lastSeenOn rail.LocalAddress
	portNIC    string // the NIC that had the address when its RDMA port last listed it
	// These are guarded by Tracker.mu. tied has a listener for each NIC that carries a shared address by itself.
	pinned *pinnedListener
	bypass *pinnedListener // see bypassDeadRoutes
	tied   map[string]*pinnedListener
}

// fallbackAddress is used on a host without any usable NIC, where all peers must be local.
const fallbackAddress = "127.0.0.1:0"

// Open listens on every wanted binding that can be bound now, and fails if there is none. The others are retried after Start.
// ctx must stay live until after Close.
func Open(ctx context.Context, cfg Config) (*Tracker, error) {
	t := &Tracker{cfg: cfg, ctx: ctx, ports: portsOf(cfg)}
	host, err := t.listHost()
	if err != nil {
		return nil, err
	}
	s := selectAddresses(cfg.Bindings, host, nil, nil)
	if t.usesAllNICs() && len(s.wants) == 0 {
		s.wants = []*want{{Binding: rail.TCP(fallbackAddress), explicit: true}}
	}
	t.followPorts(s)
	t.catchAllFailure = t.openCatchAll()
	unbound, err := t.listenAtFirst(s)
	if err != nil {
		t.Close()
		return nil, err
	}
	if first := t.devices[0]; !first.explicit {
		t.name, t.namePort = []rail.Binding{first.requested}, paths.PortOf(first.bound.Address)
	}
	t.publish(s, 1, unbound)
	for _, w := range t.Snapshot().Warnings() {
		t.log(w)
	}
	return t, nil
}

// listenAtFirst opens the node's first devices, and returns a warning for each that has to wait.
func (t *Tracker) listenAtFirst(s *selection) (unbound []rail.Event, err error) {
	var failures []error
	for i, w := range s.wants {
		d, err := t.listen(s.host, w)
		if err == nil {
			t.devices = append(t.devices, d)
			continue
		}
		failures = append(failures, fmt.Errorf("rail %d: %w", i, err))
		if i == 0 && errors.Is(err, syscall.EADDRINUSE) { // another process owns the address that this node's PIDs would have
			return nil, failures[0]
		}
		if w.explicit && errors.Is(err, errTooManyDevices) {
			return nil, failures[len(failures)-1]
		}
		unbound = append(unbound, unboundWarning(w.Binding, err))
	}
	switch {
	case len(t.devices) > 0:
		return unbound, nil
	case len(failures) > 0:
		return nil, errs.Join(failures...)
	}
	return nil, fmt.Errorf("none of the named NICs exists with an address: %v", t.cfg.Bindings)
}

// Start serves the listeners and begins to follow changes. It is separate from Open because the node needs its own address before it
// can answer a connection. Call it once, before any Rescan.
func (t *Tracker) Start() {
	for _, d := range t.devices {
		t.serve(d.listener, d.advertised.GetAddress())
	}
	if t.catchAll != nil {
		t.serve(t.catchAll, "")
	}
	t.watchRoutes()
}

// CatchUp scans for changes since Open, if any could matter. Call it once change notifications reach Rescan.
func (t *Tracker) CatchUp() {
	t.awaitGIDs()
	if t.followsNICs() || len(t.ports) > 0 || len(t.Snapshot().unbound) > 0 {
		t.Rescan()
	}
}

// Close closes all listeners. No new one is opened afterwards.
func (t *Tracker) Close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closed = true
	if t.timer != nil {
		t.timer.Stop()
	}
	for _, d := range t.devices {
		d.close()
	}
	if t.catchAll != nil {
		_ = t.catchAll.Close() // the listener is given up whether or not this fails
	}
}

// Snapshot returns the current devices.
func (t *Tracker) Snapshot() *Snapshot { return t.current.Load() }

// DefaultAddress returns the address for the node's PIDs, which is that of its first binding. Call it before Start.
//
// An explicit address is used even while it cannot be bound, so that a node that starts with a dead NIC keeps its PIDs.
func (t *Tracker) DefaultAddress() string {
	if bindings := t.cfg.Bindings; len(bindings) > 0 && !sameBinding(bindings[0], t.devices[0].requested) {
		first := bindings[0]
		if first.Advertise != "" {
			return first.Advertise
		}
		if at, err := netip.ParseAddrPort(first.Address); err == nil && at.Port() != 0 && !first.Wildcard() {
			return at.String()
		}
	}
	return t.devices[0].advertised.GetAddress()
}

// NamesNICs reports whether the configuration lists the NICs to use, as opposed to allowing all of them.
func (t *Tracker) NamesNICs() bool {
	return !t.usesAllNICs() && !slices.ContainsFunc(t.cfg.Bindings, rail.Binding.Wildcard)
}

func (t *Tracker) usesAllNICs() bool { return len(t.cfg.Bindings) == 0 }

// followsNICs reports whether any binding stands for whatever addresses a NIC has, rather than for one fixed address.
func (t *Tracker) followsNICs() bool {
	return t.usesAllNICs() || slices.ContainsFunc(t.cfg.Bindings, func(b rail.Binding) bool { return b.Follows() || b.Group() })
}

// listHost lists the host's NICs. Fixed addresses can be bound without that list.
func (t *Tracker) listHost() (rail.Host, error) {
	if t.cfg.Look != nil {
		return t.cfg.Look()
	}
	host, err := cmp.Or(t.notice.Load(), &rail.CardsChanged{}).Look()
	if !t.followsNICs() {
		return host, nil
	}
	return host, err
}

var errTooManyDevices = fmt.Errorf("a node can listen at %d addresses at most (name fewer in Config.Rails)", wire.MaxDevices)

func (t *Tracker) listen(host rail.Host, w *want) (*device, error) {
	if len(t.devices) >= wire.MaxDevices { // a handshake lists them all
		return nil, errTooManyDevices
	}
	ctx, b := t.catchAll.share(t.ctx, w)
	if len(t.name) > 0 && sameBinding(t.name[0], w.Binding) && paths.PortOf(b.Address) == 0 { // the node's name has returned
		b.Address = withPort(b.Address, t.namePort)
	}
	if p := w.port; p != nil && w.ip().IsValid() && p.inherited.Addr() == w.ip() && paths.PortOf(b.Address) == 0 {
		b.Address = p.inherited.String()
	}
	l, err := t.cfg.Kinds[b.Kind].Listen(ctx, b)
	if err != nil {
		return nil, err
	}
	d := &device{requested: w.Binding, explicit: w.explicit, want: w, bound: b, listener: l}
	d.bound.Address = l.Addr()
	if w.port != nil && !w.ip().IsValid() { // the port has got its address since it was looked up
		d.requested = w.At(w.Name, d.ip())
	}
	d.everListed = d.whyUnlisted(host.Lacks) == nil
	d.advertised = &wire.Device{Kind: b.Kind, Address: b.Advertise, Name: b.Device}
	if b.Advertise == "" {
		d.advertised.Address = d.bound.Address
	}
	return d, nil
}

func withPort(address string, port uint16) string {
	return netip.AddrPortFrom(paths.IP(address), port).String()
}

func (t *Tracker) serve(l rail.Listener, advertised string) {
	t.cfg.Go(func() { t.cfg.Serve(l, advertised) })
}

// close closes the device's listeners. The caller holds Tracker.mu.
func (d *device) close() {
	_ = d.listener.Close() // the device is given up whether or not this fails
	d.unpin()
}

var errNICAbsent = errors.New("this host has no such NIC with an address")

func unboundWarning(b rail.Binding, why error) rail.Event {
	return rail.Event{Kind: rail.DeviceWarning, Local: b.String(),
		Cause: fmt.Errorf("it cannot be used yet, and is added when it can: %w", why)}
}
