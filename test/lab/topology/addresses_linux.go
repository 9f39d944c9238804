package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// This file gives the hosts their addresses and routes.

// The second group of the addresses that are not those of a data NIC.
const (
	managementNet = 192
	tunnelNet     = 200
	loopbackNet   = 255
)

const (
	// The last group of a NIC's second address is higher by secondaryOffset.
	secondaryOffset = 150
	floatingNumber  = 250
)

// prefix returns an address with a prefix length of so many groups: 3 for a subnet, 2 for a plane, 4 for a host.
func (s *site) prefix(net, subnet, number, groups int) netip.Prefix {
	if s.ipv6 {
		bits := []int{0, 16, 32, 64, 128}[groups]
		return netip.MustParsePrefix(fmt.Sprintf("fd00:%d:%d::%d/%d", net, subnet, number, bits))
	}
	return netip.MustParsePrefix(fmt.Sprintf("10.%d.%d.%d/%d", net, subnet, number, 8*groups))
}

// beside returns an address in the subnet of a NIC.
func (s *site) beside(n *nic, number, groups int) netip.Prefix {
	return s.prefix(n.net, n.subnet, number, groups)
}

func (s *site) address(n *nic, number int) *netlink.Addr { return noDAD(s.beside(n, number, 3)) }

// ip returns the main address of a NIC, which in a mesh is its host's.
func (s *site) ip(n *nic) netip.Addr { return s.beside(n, n.number, 4).Addr() }

func (s *site) loopbackIP(h *host) netip.Addr { return s.prefix(loopbackNet, 0, 10+h.index, 4).Addr() }
func (s *site) tunnelIP(h *host) netip.Addr   { return s.prefix(tunnelNet, 0, 10+h.index, 4).Addr() }
func (s *site) floatingIP() netip.Addr        { return s.prefix(0, 0, floatingNumber, 4).Addr() }

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func alone(ip netip.Addr) netip.Prefix { return netip.PrefixFrom(ip, ip.BitLen()) }

func noDAD(p netip.Prefix) *netlink.Addr {
	return &netlink.Addr{IPNet: ipNet(p), Flags: unix.IFA_F_NODAD}
}

var lo = &netlink.Device{Index: 1, Name: "lo"}

// numbers returns the last groups of the addresses that a NIC has in its subnet.
func (s *site) numbers(n *nic) []int {
	list := []int{n.number}
	if n.host.secondary && n.plane != managementPlane {
		list = append(list, n.number+secondaryOffset)
	}
	if n.host.floats && n.plane == 0 {
		list = append(list, floatingNumber)
	}
	return list
}

// configure gives a NIC its addresses, routes and rules, as a DHCP client would. It may be repeated.
func (s *site) configure(n *nic) (err error) {
	host := n.host.Netlink()
	if s.meshed() && n.plane != managementPlane {
		return s.configureMesh(n)
	}
	for _, number := range s.numbers(n) {
		err = errors.Join(err, unlessExists(host.AddrAdd(n.upper, s.address(n, number))))
	}
	route := netlink.Route{LinkIndex: n.upper.Attrs().Index, Dst: ipNet(s.beside(n, 0, 0).Masked()), Gw: s.address(n, 1).IP,
		Priority: 100 + n.plane}
	if s.layout == planes && n.plane != managementPlane {
		route.Dst = ipNet(s.prefix(n.plane, 0, 0, 2).Masked())
	}
	switch {
	case n.plane == managementPlane && s.gateway:
		return errors.Join(err, host.RouteReplace(&route))
	case n.plane == managementPlane:
		return err
	case s.multipath():
		err = errors.Join(err, s.routeOverAll(n.host, route.Dst), s.routeToLoopback(n))
	case s.routed():
		err = errors.Join(err, host.RouteReplace(&route))
	}
	if s.layout == loopback {
		err = errors.Join(err, unlessExists(host.AddrAdd(lo, noDAD(alone(s.loopbackIP(n.host))))))
	}
	return errors.Join(err, s.addRules(n, route))
}

// routeOverAll installs a multipath route over a host's NICs.
func (s *site) routeOverAll(h *host, to *net.IPNet) error {
	route := &netlink.Route{Dst: to}
	for _, n := range h.nic {
		if n.fault != disabled && n.plane != managementPlane {
			route.MultiPath = append(route.MultiPath, &netlink.NexthopInfo{LinkIndex: n.upper.Attrs().Index, Gw: s.address(n, 1).IP})
		}
	}
	return h.Netlink().RouteReplace(route)
}

// routeToLoopback does a routing daemon's work after a change of a NIC: the router reaches the address on lo over all NICs that work.
func (s *site) routeToLoopback(changed *nic) error {
	if s.layout != loopback || changed.plane == managementPlane {
		return nil
	}
	route := &netlink.Route{Dst: ipNet(alone(s.loopbackIP(changed.host)))}
	for _, n := range changed.host.nic {
		if n.fault == healthy && n.plane != managementPlane {
			route.MultiPath = append(route.MultiPath, &netlink.NexthopInfo{LinkIndex: n.port.Attrs().Index, Gw: s.ip(n).AsSlice()})
		}
	}
	if len(route.MultiPath) == 0 { // what remains of the old route leads nowhere
		return nil
	}
	return changed.far.Netlink().RouteReplace(route)
}

// addRules makes the NIC's addresses use a routing table of their own, if the host has source rules.
func (s *site) addRules(n *nic, route netlink.Route) error {
	if !n.host.rules {
		return nil
	}
	host, table := n.host.Netlink(), 100+n.plane
	subnet := ipNet(s.beside(n, 0, 3).Masked())
	err := host.RouteReplace(&netlink.Route{LinkIndex: route.LinkIndex, Dst: subnet, Table: table, Scope: netlink.SCOPE_LINK})
	if route.Table = table; s.routed() {
		err = errors.Join(err, host.RouteReplace(&route))
	}
	for _, number := range s.numbers(n) {
		rule := netlink.NewRule()
		rule.Src, rule.Table, rule.Priority = ipNet(s.beside(n, number, 4)), table, table
		err = errors.Join(err, unlessExists(host.RuleAdd(rule)))
	}
	return err
}

// configureMesh adds the host's one address, and a route to the host at the other end of the cable.
func (s *site) configureMesh(n *nic) error {
	host, holder, address := n.host.Netlink(), n.link, s.address(n, n.number)
	route := &netlink.Route{LinkIndex: n.link.Attrs().Index, Dst: ipNet(s.beside(n, 10+10*n.peer, 4)), Scope: netlink.SCOPE_LINK}
	var err error
	if s.layout == meshOnLo {
		holder, address = lo, noDAD(alone(s.ip(n)))
	}
	if s.layout == meshOnLo && s.ipv6 { // a NIC answers neighbor solicitations only for its own addresses
		linkLocal := func(h int) netip.Prefix { return netip.MustParsePrefix(fmt.Sprintf("fe80::%d/64", 1+h)) }
		route.Gw, route.Scope = linkLocal(n.peer).Addr().AsSlice(), netlink.SCOPE_UNIVERSE
		err = unlessExists(host.AddrAdd(n.link, noDAD(linkLocal(n.host.index))))
	}
	return errors.Join(err, unlessExists(host.AddrAdd(holder, address)), host.RouteReplace(route))
}

// mayRenumber reports whether a node follows a NIC to a new address, and nothing else is configured with the old one.
func (s *site) mayRenumber(n *nic) bool {
	return n.host.naming != byAddress && n.fault != disabled && len(s.numbers(n)) == 1 && !s.meshed() && s.layout != loopback &&
		n.plane != managementPlane && (s.tunnel == noTunnel || n.plane != 0)
}

func (s *site) renumber(n *nic) error {
	err := n.host.Netlink().AddrDel(n.upper, s.address(n, n.number))
	s.renumbered++
	n.number = 100 + s.renumbered
	return errors.Join(err, s.configure(n))
}

// moveFloating moves the floating address. Deleting the neighbor entries has the effect of the new owner's announcement.
func (s *site) moveFloating(from, to *host) error {
	old := from.inPlane(0)
	from.floats, to.floats = false, true
	err := errors.Join(from.Netlink().AddrDel(old.upper, s.address(old, floatingNumber)), s.configure(to.inPlane(0)))
	for _, n := range s.all() {
		_ = n.host.Netlink().NeighDel(&netlink.Neigh{LinkIndex: n.upper.Attrs().Index, IP: s.floatingIP().AsSlice()}) // most have none
	}
	return err
}
