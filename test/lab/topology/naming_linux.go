package main

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
)

// This file writes the nodes' configurations.

const nodePort = 7400

func at(ip netip.Addr) string { return netip.AddrPortFrom(ip, nodePort).String() }

func onPort(selector string) string { return fmt.Sprintf("%s:%d", selector, nodePort) }

// onlyLoopback reports whether a node serves its address on lo, and not those of its NICs.
func (s *site) onlyLoopback(h *host) bool { return s.layout == loopback && h.naming != wildcard }

// dataIPs returns the addresses at which a host's node sends and receives data, as its configuration intends.
func (s *site) dataIPs(h *host) (list []netip.Addr) {
	if s.layout == loopback {
		list = append(list, s.loopbackIP(h))
	}
	for _, n := range h.nic {
		carries := n.plane == managementPlane && s.managementCarries() || n.plane != managementPlane && !s.onlyLoopback(h)
		if carries && !slices.Contains(list, s.ip(n)) {
			list = append(list, s.ip(n))
		}
	}
	if s.tunnel != noTunnel {
		list = append(list, s.tunnelIP(h))
	}
	return list
}

// mayPair reports whether the nodes' labels allow a rail between two addresses.
func (s *site) mayPair(a, b *host, from, to netip.Addr) bool {
	label := func(h *host, ip netip.Addr) int {
		if i := slices.IndexFunc(h.data(), func(n *nic) bool { return s.ip(n) == ip }); i >= 0 && h.labels {
			return h.nic[i].plane
		}
		return -1
	}
	x, y := label(a, from), label(b, to)
	return x == y || min(x, y) < 0
}

// rails returns the rails of a node, in the syntax of the flag --rail.
func (s *site) rails(r *rand.Rand, h *host) (list []string) {
	if h.naming == unnamed {
		return nil
	}
	list = s.dataRails(r, h)
	if h.siblings {
		list[0] += ",connections=2"
	}
	extra := func(name string, ip netip.Addr) string {
		if h.naming == byAddress {
			return at(ip)
		}
		return onPort(name)
	}
	switch s.management {
	case active, standby, contactOnly:
		list = append(list, extra("m0", s.ip(h.inPlane(managementPlane)))+",role="+string(s.management))
	case leftOut:
		if h.naming == wildcard {
			list[0] += ",exclude=m*"
		}
	case noManagement:
	}
	if s.tunnel != noTunnel {
		list = append(list, extra(tunnelName, s.tunnelIP(h)))
	}
	if s.floating && h.naming == byAddress && (h.index == 1 || h.index == 2) {
		list = append(list, at(s.floatingIP()))
	}
	return list
}

func (s *site) dataRails(r *rand.Rand, h *host) (list []string) {
	switch {
	case h.naming == wildcard && !s.ipv6 && oneIn(r, 3):
		return []string{onPort("0.0.0.0")}
	case h.naming == wildcard:
		return []string{onPort("")}
	case h.naming == bySubnet:
		return []string{s.subnetRail()}
	case h.naming == byPattern && h.bridged:
		return []string{onPort("br*")}
	case h.naming == byPattern:
		return []string{onPort("e*")}
	case s.onlyLoopback(h):
		return []string{at(s.loopbackIP(h))}
	}
	for _, i := range r.Perm(h.nics) {
		n := h.nic[i]
		text := onPort(n.upper.Attrs().Name)
		if h.naming == byAddress {
			text = at(s.ip(n))
		}
		if h.labels {
			text += fmt.Sprint(",plane=p", n.plane)
		}
		if !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// subnetRail selects the addresses on lo if the hosts have any, and else those of all data NICs.
func (s *site) subnetRail() string {
	subnet := netip.PrefixFrom(s.prefix(0, 0, 0, 4).Addr(), map[bool]int{false: 9, true: 24}[s.ipv6])
	if s.layout == loopback {
		subnet = s.prefix(loopbackNet, 0, 0, 2)
	}
	if s.ipv6 {
		return onPort("[" + subnet.String() + "]")
	}
	return onPort(subnet.String())
}

// nameOf picks the address for a node's PIDs. Every peer can connect to it, except in a ring without a management network.
func (s *site) nameOf(r *rand.Rand, h *host) netip.Addr {
	switch {
	case s.management == contactOnly || s.managementCarries() && (s.layout == ring || oneIn(r, 2)):
		return s.ip(h.inPlane(managementPlane))
	case s.layout == loopback:
		return s.loopbackIP(h)
	case s.cabled():
		return s.ip(h.nic[0])
	}
	n := h.inPlane(0) // the NIC with the preferred route works under any settings
	if s.layout == oneSubnet {
		n = h.nic[0]
	}
	other := pick(r, h.data()...)
	if h.rules && !slices.ContainsFunc(s.host, func(peer *host) bool {
		return peer.nics <= other.plane || !s.separable([2]int{h.index, peer.index})
	}) {
		n = other
	}
	if h.secondary && oneIn(r, 2) {
		return s.beside(n, n.number+secondaryOffset, 4).Addr()
	}
	return s.ip(n)
}
