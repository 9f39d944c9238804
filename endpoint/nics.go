package endpoint

import (
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"railyard/internal/nic"
	"railyard/internal/paths"
	"railyard/rail"
)

// This file describes the node's devices to the path manager, and keeps the listeners that are bound to a NIC.

// describe returns the held devices in their order, and then the addresses that are only dialed from.
func (c *cards) describe(host rail.Host) (list []paths.Address) {
	wildcard := slices.ContainsFunc(c.m.cfg.Bindings, rail.Binding.Wildcard)
	for _, h := range c.held {
		a := paths.Address{Kind: h.force.Kind, Address: h.told.GetAddress(), Bound: h.force.Address,
			Plane: h.force.Plane, Away: h.away != nil, Role: paths.Role(h.force.Role), Connections: h.force.Connections}
		ip := paths.IP(a.Bound)
		if i := slices.IndexFunc(host.Addresses, func(l rail.LocalAddress) bool {
			return !ip.IsLoopback() && l.Prefix.Addr().Unmap() == ip.WithZone("") && (ip.Zone() == "" || ip.Zone() == l.Card)
		}); i >= 0 {
			h.home = host.Addresses[i]
		}
		if a.NIC, a.Subnet = h.home.Card, h.home.Prefix; a.NIC != "" && c.m.overIP(a.Kind) {
			nic.Describe(&a)
		}
		a.Secondary = wildcard && !h.fixed && (ip.IsLoopback() || ip.Is6() && slices.ContainsFunc(c.held, func(o *held) bool {
			return o.away == nil && o.asked.Name == h.asked.Name && paths.IP(o.force.Address).Is4()
		}))
		list = append(list, a)
	}
	for i, h := range c.held {
		if !h.fixed && h.away == nil {
			list = withIPv6(list, list[i], host)
		}
	}
	return list
}

// withIPv6 lets a NIC that listens on IPv4 dial peers that have only IPv6.
func withIPv6(list []paths.Address, a paths.Address, host rail.Host) []paths.Address {
	i := slices.IndexFunc(host.Addresses, func(l rail.LocalAddress) bool {
		return l.Card == a.NIC && l.Prefix.Addr().Is6() && l.Prefix.Addr().IsGlobalUnicast()
	})
	if i < 0 || slices.ContainsFunc(list, func(b paths.Address) bool { return b.NIC == a.NIC && !b.Away && paths.IP(b.Bound).Is6() }) {
		return list
	}
	a.Subnet, a.Secondary, a.DialOnly = host.Addresses[i].Prefix, true, true
	a.Bound = netip.AddrPortFrom(a.Subnet.Addr(), 0).String()
	a.Address = a.Bound
	return append(list, a)
}

// sharedSubnets returns the subnets in which NICs answer ARP for each other, or may.
func (c *cards) sharedSubnets(host rail.Host, l *localDevices) []*rail.SharedSubnetError {
	return slices.DeleteFunc(rail.SharedSubnets(host.Addresses, l.bindings), func(s *rail.SharedSubnetError) bool {
		return !slices.ContainsFunc(l.addresses, func(a paths.Address) bool {
			return slices.Contains(s.Cards, a.NIC) && (a.MAC == "" || a.WeakARP && s.Subnet.Addr().Is4())
		})
	})
}

// hasRoutes reports whether the kernel's routes matter for any of the addresses.
func (m *Manager) hasRoutes(local []paths.Address) bool {
	return m.usesKernel(rail.KindTCP) &&
		slices.ContainsFunc(local, func(a paths.Address) bool { return a.Kind == rail.KindTCP && a.NIC != "" })
}

func (m *Manager) lookUpRoutes(t *paths.Topology) map[paths.Pair]paths.Route {
	if !m.hasRoutes(t.Local.Addresses) {
		return nil
	}
	routes, err := nic.Routes(t.Local.Addresses, t.Remote.Addresses)
	if err != nil {
		m.caution("routes are unknown, so rails may share a NIC unnoticed", zap.Error(err))
	}
	return routes
}

// routeSettle is how long route changes are collected before all endpoints look up their routes again.
const routeSettle = 150 * time.Millisecond

// watchRoutes starts to follow route changes, once the node has an address for which they matter.
func (c *cards) watchRoutes() {
	m := c.m
	if !m.hasRoutes(c.current.Load().addresses) || !c.watching.CompareAndSwap(false, true) {
		return
	}
	m.track(func() {
		defer c.watching.Store(false)
		err := nic.Watch(m.ctx, func() {
			if c.rerouted.CompareAndSwap(false, true) {
				time.AfterFunc(routeSettle, c.changed)
			}
		})
		if err != nil {
			m.caution("route changes are not followed", zap.Error(err))
		}
	})
}

// pinnedListener is a second listener of a device, bound to its NIC. The first one cannot be: it would reset every connection that
// arrives on another NIC, and a dialer could not fall back.
type pinnedListener struct {
	rail.Listener
	nic, mac string
}

func (h *held) unpin() {
	if h.pinned != nil {
		_ = h.pinned.Close() // nothing can be done about an error
		h.pinned = nil
	}
}

// pinnedPort returns the port of the address's pinned listener, or 0. It opens the listener if it is needed.
func (c *cards) pinnedPort(a paths.Address, needed bool) uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.held, func(h *held) bool { return h.force.Address == a.Bound })
	if i < 0 || c.closed {
		return 0
	}
	h := c.held[i]
	if h.pinned != nil && (h.pinned.nic != a.NIC || h.pinned.mac != a.MAC) {
		h.unpin()
	}
	if h.pinned == nil {
		if !needed || a.Address != a.Bound { // a proxy forwards only the advertised port
			return 0
		}
		b := h.force
		b.Address = netip.AddrPortFrom(paths.IP(a.Bound), 0).String()
		l, err := c.m.cfg.Kinds[b.Kind].Listen(nic.WithPin(c.m.ctx, a.NIC), b)
		if err != nil {
			c.m.caution("replies cannot be bound to their NIC", zap.String("nic", a.NIC), zap.Error(err))
			return 0
		}
		h.pinned = &pinnedListener{l, a.NIC, a.MAC}
		c.m.log.Info("listening on an extra port, bound to its NIC", zap.String("nic", a.NIC), zap.String("address", l.Addr()))
		c.m.track(func() { c.m.listen(l, a.Address) })
	}
	at, _ := netip.ParseAddrPort(h.pinned.Addr())
	return at.Port()
}

// arrival returns the device at which a connection with this local address came in, and whether its socket is pinned.
func (c *cards) arrival(local string) (device string, pinned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, h := range c.held {
		if h.pinned != nil && h.pinned.Addr() == local {
			return h.force.Address, true
		}
	}
	return local, false
}

// own reports whether an address is one of this host's.
func own(nets []netip.Prefix, address string) bool {
	ip := paths.IP(address).WithZone("")
	return ip.IsLoopback() || slices.ContainsFunc(nets, func(p netip.Prefix) bool { return p.Addr().Unmap() == ip })
}
