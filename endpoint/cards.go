package endpoint

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file: the local devices of a node, which may change while it runs. What is to be done when they have changed is decided in
// follow.go.

// localDevices is what a node has at one moment. It is not changed once others see it.
type localDevices struct {
	// serial rises with each change of what peers are told.
	serial   uint64
	bindings []rail.Binding // with the addresses in force
	told     []*wire.Device // as peers are told; in the same places
	away     []error        // why a device is not there; nil: it is, as far as is known; in the same places
	nets     []netip.Prefix // of all addresses of this host
	traps    []*rail.SharedSubnetError
	ignored  []*rail.IgnoredError
	// addresses are the devices as the path manager sees them. unbound has a warning for each rail that has no listener yet.
	addresses []paths.Address
	unbound   []rail.Event
}

// place finds a device by the address in force; -1: it is none.
func (l *localDevices) place(address string) int {
	return slices.IndexFunc(l.bindings, func(b rail.Binding) bool { return b.Address == address })
}

// warnings tells of what is wrong with local cards, as events without a peer.
func (l *localDevices) warnings() (list []rail.Event) {
	for _, trap := range l.traps {
		list = append(list, rail.Event{Kind: rail.DeviceWarning, Local: strings.Join(trap.Cards, ","), Cause: trap})
	}
	for _, card := range l.ignored {
		list = append(list, rail.Event{Kind: rail.DeviceIgnored, Local: card.Card, Cause: card})
	}
	for i, why := range l.away {
		if why != nil {
			list = append(list, rail.Event{Kind: rail.DeviceWarning, Local: l.bindings[i].Address, Cause: why})
		}
	}
	return append(list, l.unbound...)
}

// Bounds of following the cards.
const (
	// cardSettle is how long a change may take until the cards are looked at: most come in bursts.
	cardSettle = 50 * time.Millisecond
	// cardRetry is when an address is tried again at which nobody could listen: a fresh IPv6 one takes a moment.
	cardRetry = time.Second
)

// cards follows the local devices: it listens at those that come, and lets go of those that are gone for good.
type cards struct {
	m       *Manager
	current atomic.Pointer[localDevices]
	// watching is set while route changes are followed, and rerouted from a change until the endpoints are told.
	watching, rerouted atomic.Bool

	mu sync.Mutex
	// Owner of the rest: mu. held is also read by whoever runs adjust: only he changes it.
	held    []*held
	timer   *time.Timer
	running bool // somebody runs adjust
	again   bool // and is to do it once more
	closed  bool
}

// held is a device in use.
type held struct {
	presence
	force    rail.Binding
	told     *wire.Device
	listener rail.Listener
	// home is where the address was last seen on this host.
	home   rail.LocalAddress
	pinned *pinnedListener // Owner: cards.mu
}

// discovers tells whether the node looks for its cards itself.
func (m *Manager) discovers() bool { return len(m.cfg.Bindings) == 0 }

// follows tells whether the bindings mean cards, so that their addresses may change.
func (m *Manager) follows() bool {
	return m.discovers() || slices.ContainsFunc(m.cfg.Bindings, func(b rail.Binding) bool { return b.Follows() || b.Wildcard() })
}

// look looks at this host, as far as the bindings make it matter.
func (m *Manager) look() (rail.Host, error) {
	switch {
	case m.cfg.Look != nil:
		return m.cfg.Look()
	case m.follows():
		return rail.Look()
	}
	return rail.Host{Addresses: rail.LocalAddresses()}, nil
}

// loopback is where a node is that has nothing else: its peers are on this host.
const loopback = "127.0.0.1:0"

// open listens at what is there when the node starts. What it has opened is closed by close, also where there is an error.
func (c *cards) open() error {
	m := c.m
	host, err := m.look()
	if err != nil {
		return fmt.Errorf("%w: Rails: %w", ErrConfig, err)
	}
	wanted := rail.Choose(m.cfg.Bindings, host)
	bare := m.discovers() && len(wanted) == 0
	if bare {
		wanted = []rail.Binding{rail.TCP(loopback)}
	}
	var failed []error
	var unbound []rail.Event
	for i, b := range wanted {
		h, err := c.listen(b, bare || m.names(b))
		if err != nil {
			failed = append(failed, fmt.Errorf("%w: Rails: rail %d (%s): %w", ErrConfig, i, b, err))
			if i == 0 && errors.Is(err, syscall.EADDRINUSE) { // another process has the address in this node's PIDs
				return failed[0]
			}
			unbound = append(unbound, unboundWarning(b, err))
			continue
		}
		h.seen = lacks(&h.presence, host.Lacks) == nil
		c.held = append(c.held, h)
	}
	switch {
	case len(c.held) > 0:
	case len(failed) > 0:
		return join(failed...)
	default:
		return fmt.Errorf("%w: Rails: none of the named NICs exists with an address: %v", ErrConfig, m.cfg.Bindings)
	}
	c.publish(host, 1, unbound)
	for _, w := range c.current.Load().warnings() {
		c.log(w)
	}
	return nil
}

// names reports whether the configuration has this very binding, as opposed to its NIC.
func (m *Manager) names(b rail.Binding) bool {
	return slices.ContainsFunc(m.cfg.Bindings, func(n rail.Binding) bool { return same(n, b) })
}

// firstAddress returns the address of the first rail. If the configuration fixes it, that holds even while it cannot be bound, so
// that a node keeps its PIDs when it starts with a dead NIC.
func (c *cards) firstAddress() string {
	if bindings := c.m.cfg.Bindings; len(bindings) > 0 && !same(bindings[0], c.held[0].asked) {
		first := bindings[0]
		if first.Advertise != "" {
			return first.Advertise
		}
		if at, err := netip.ParseAddrPort(first.Address); err == nil && at.Port() != 0 && !first.Wildcard() {
			return at.String()
		}
	}
	return c.held[0].told.GetAddress()
}

func unboundWarning(b rail.Binding, why error) rail.Event {
	return rail.Event{Kind: rail.DeviceWarning, Local: b.String(),
		Cause: fmt.Errorf("it cannot be used yet, and is added when it can: %w", why)}
}

var errNICAbsent = errors.New("this host has no NIC of that name with an address")

// absent returns a warning for each NIC that is named and has no address to listen at.
func (c *cards) absent(host rail.Host) (list []rail.Event) {
	for _, b := range c.m.cfg.Bindings {
		inUse := slices.ContainsFunc(c.held, func(h *held) bool { return h.asked.Name == b.Name })
		if b.Follows() && !inUse && len(rail.Choose([]rail.Binding{b}, host)) == 0 {
			list = append(list, unboundWarning(b, errNICAbsent))
		}
	}
	return list
}

// listen begins to listen at a binding.
func (c *cards) listen(b rail.Binding, fixed bool) (*held, error) {
	l, err := c.m.cfg.Kinds[b.Kind].Listen(c.m.ctx, b)
	if err != nil {
		return nil, err
	}
	h := &held{presence: presence{asked: b, fixed: fixed}, force: b, listener: l}
	h.force.Address = l.Addr()
	advertise := b.Advertise
	if advertise == "" {
		advertise = h.force.Address
	}
	h.told = &wire.Device{Kind: b.Kind, Address: advertise, Name: b.Device}
	return h, nil
}

// serve takes connections at all that was opened so far, and begins to follow the cards.
func (c *cards) serve() {
	for _, h := range c.held {
		c.m.track(func() { c.m.listen(h.listener, h.told.GetAddress()) })
	}
	c.m.cfg.System.Root.Send(c.m.watcher, &rail.WatchCards{PID: c.m.node})
	c.watchRoutes()
	if c.m.follows() || len(c.current.Load().unbound) > 0 { // what has changed since open looked was told to nobody
		c.changed()
	}
}

// close stops listening. Nothing is opened after it.
func (c *cards) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if c.timer != nil {
		c.timer.Stop()
	}
	for _, h := range c.held {
		_ = h.listener.Close() // it is over either way
		h.unpin()
	}
}

// changed: the host's cards may not be what they were. It does not wait.
func (c *cards) changed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if c.running {
		c.again = true
		return
	}
	c.running = true
	c.m.track(c.run) // not closed: its goroutine is waited for
}

// run looks until nothing has changed meanwhile.
func (c *cards) run() {
	for {
		select {
		case <-time.After(cardSettle):
		case <-c.m.stop:
		}
		c.mu.Lock()
		c.again = false
		over := c.closed
		c.mu.Unlock()
		if !over {
			c.adjust()
		}
		c.mu.Lock()
		if c.closed || !c.again {
			c.running = false
			c.mu.Unlock()
			return
		}
		c.mu.Unlock()
	}
}

// adjust does what has to be done about the cards as they are.
func (c *cards) adjust() {
	m := c.m
	host, err := m.look()
	if err != nil {
		m.log.Warn("cannot list NICs; retrying", zap.Error(err))
		c.later(cardRetry)
		return
	}
	before := c.current.Load()
	states := make([]*presence, len(c.held))
	for i, h := range c.held {
		states[i] = &h.presence
	}
	moves := judgeCards(m.now(), m.cfg.DeviceAway, states, situation{wanted: rail.Choose(m.cfg.Bindings, host), lacks: host.Lacks})
	next := moves.next
	var news []rail.Event
	for _, i := range moves.lost {
		c.mu.Lock()
		c.held[i].unpin() // the NIC may come back with another index
		c.mu.Unlock()
		news = append(news, rail.Event{Kind: rail.DeviceWarning, Local: c.held[i].force.Address, Cause: c.held[i].away})
	}
	var back []string
	for _, i := range moves.back {
		back = append(back, c.held[i].force.Address)
		news = append(news, rail.Event{Kind: rail.DeviceJoined, Local: c.held[i].force.Address})
	}
	changed := false
	for _, i := range moves.gone {
		changed = true
		news = append(news, rail.Event{Kind: rail.DeviceGone, Local: c.held[i].force.Address,
			Cause: fmt.Errorf("%w for %s: %w", ErrDeviceGone, m.cfg.DeviceAway, c.held[i].away)})
	}
	c.drop(moves.gone)
	var unbound []rail.Event
	for _, b := range moves.open {
		h, err := c.join(b)
		if err != nil {
			next, unbound = cardRetry, append(unbound, unboundWarning(b, err))
			continue
		}
		h.seen = lacks(&h.presence, host.Lacks) == nil
		changed, news = true, append(news, rail.Event{Kind: rail.DeviceJoined, Local: h.force.Address})
	}
	serial := before.serial
	if changed {
		serial++
	}
	c.publish(host, serial, unbound)
	c.watchRoutes()
	c.tell(before, news, back)
	c.later(next)
}

// later looks again after a while; 0: nothing is due.
func (c *cards) later(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
	}
	if d > 0 && !c.closed {
		c.timer = time.AfterFunc(d, c.changed)
	}
}

// join takes a device into use.
func (c *cards) join(b rail.Binding) (*held, error) {
	h, err := c.listen(b, c.m.names(b))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		_ = h.listener.Close()
		return nil, net.ErrClosed
	}
	c.held = append(c.held, h)
	c.m.track(func() { c.m.listen(h.listener, h.told.GetAddress()) })
	return h, nil
}

// drop lets go of devices, by their places.
func (c *cards) drop(places []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var left []*held
	for i, h := range c.held {
		if slices.Contains(places, i) {
			_ = h.listener.Close()
			h.unpin()
			continue
		}
		left = append(left, h)
	}
	c.held = left
}

// publish makes what is held the node's devices.
func (c *cards) publish(host rail.Host, serial uint64, unbound []rail.Event) {
	l := &localDevices{serial: serial, addresses: c.describe(host), unbound: append(unbound, c.absent(host)...)}
	for _, h := range c.held {
		l.bindings, l.told, l.away = append(l.bindings, h.force), append(l.told, h.told), append(l.away, h.away)
	}
	for _, a := range host.Addresses {
		l.nets = append(l.nets, a.Prefix)
	}
	l.traps = c.sharedSubnets(host, l)
	if c.m.discovers() {
		l.ignored = host.Ignored()
	}
	c.current.Store(l)
}

// tell publishes what has changed, and lets every endpoint know.
func (c *cards) tell(before *localDevices, news []rail.Event, back []string) {
	m, after := c.m, c.current.Load()
	said := make(map[string]bool)
	for _, w := range before.warnings() {
		said[w.String()] = true
	}
	for _, n := range news {
		said[n.String()] = true
	}
	for _, w := range after.warnings() {
		if !said[w.String()] {
			news = append(news, w)
		}
	}
	for _, n := range news {
		c.log(n)
		m.cfg.Events.Publish(n)
	}
	if !c.rerouted.Swap(false) && slices.Equal(after.addresses, before.addresses) {
		return
	}
	for _, e := range m.all() {
		e.nicsChanged(back)
	}
}

func (c *cards) log(e rail.Event) {
	level := zap.InfoLevel
	if e.Kind == rail.DeviceWarning {
		level = zap.WarnLevel
	}
	c.m.log.Log(level, "local NIC changed", zap.Stringer("event", e.Kind), zap.String("local", e.Local), zap.Error(e.Cause))
}

// ErrDeviceGone is wrapped by the causes of the DeviceGone and RailEnded events when a NIC was missing for too long.
var ErrDeviceGone = paths.ErrNICGone
