package nic

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"railyard/rail/paths"
)

const (
	// maxDepth bounds a stack of interfaces. It also ends a loop, as when a tunnel is routed over itself.
	maxDepth = 8
	// maxPorts bounds the ports of a bridge that are considered while it is unknown which of them leads to the peer.
	maxPorts = 16
)

// Links follows each interface of a host down to its physical NICs, on the way to the peers in h.Routes. Interfaces that are physical
// themselves, or absent, are left out. If the kernel cannot be asked, all are unknown. dependsOn is told each address whose route is about
// to be read, such as the far end of a tunnel.
func Links(h *paths.Host, dependsOn func(netip.Addr)) map[string]paths.Link {
	names := h.Interfaces()
	if len(names) == 0 {
		return nil
	}
	ask, done := dialKernel()
	defer done()
	return linksOf(walker{newTables(ask), dependsOn}, h, names)
}

func linksOf(w walker, h *paths.Host, names []string) map[string]paths.Link {
	links := make(map[string]paths.Link)
	for _, name := range names {
		switch top, err := w.byName(name); {
		case errors.Is(err, unix.ENODEV):
		case err != nil:
			links[name] = unknown(name)
		default:
			if link := w.follow(top, traffic{flows: flowsOf(h, name), on: top}); len(link.Lower)+len(link.Unknown) > 0 || link.Routed {
				links[name] = link
			}
		}
	}
	return links
}

// flow is the source, which may be unset, and the destination of IP packets.
type flow struct{ from, to netip.Addr }

// flowsOf returns the flows to the peer that an interface sends, or that start at one of its addresses.
func flowsOf(h *paths.Host, name string) (list []flow) {
	for pair, r := range h.Routes {
		own := slices.ContainsFunc(h.Addresses, func(a paths.Address) bool { return a.Bound == pair.Local && a.NIC == name })
		if !r.Unreachable && (own || r.Egress == name) {
			list = append(list, flow{paths.IP(pair.Local), paths.IP(pair.Remote)})
		}
	}
	slices.SortFunc(list, func(a, b flow) int { return 2*a.to.Compare(b.to) + a.from.Compare(b.from) })
	return slices.Compact(list)
}

// traffic is what passes an interface on its way down.
type traffic struct {
	flows []flow
	// on is the interface that the flows were routed to. Its neighbor table has the MAC addresses that they are sent to.
	on netlink.Link
	// vlan is the tag of the frames, and from the bridge port at which they arrive. Either may be 0.
	vlan, from int
	depth      int
}

type walker struct {
	*tables
	dependsOn func(netip.Addr)
}

func unknown(name string) paths.Link {
	link := paths.Port(name)
	link.Unknown = []string{name}
	return link
}

// follow returns the Link of an interface.
func (w walker) follow(l netlink.Link, t traffic) paths.Link {
	attrs := l.Attrs()
	if t.depth++; t.depth > maxDepth {
		return unknown(attrs.Name)
	}
	switch kind := l.Type(); {
	case attrs.RawFlags&unix.IFF_LOOPBACK != 0 || kind == "dummy" || kind == "vrf":
		return w.addressHolder(l, t)
	case kind == "device" || kind == "dsa" || kind == "ipoib" && (attrs.ParentIndex == 0 || attrs.ParentIndex == attrs.Index):
		return paths.Port(attrs.Name)
	case kind == "veth" || kind == "netkit":
		return w.veth(l, t)
	case slices.Contains([]string{"vlan", "macvlan", "macvtap", "ipvlan", "ipvtap", "macsec", "ipoib"}, kind):
		return w.child(l, t)
	case kind == "bridge":
		return w.bridge(l, t)
	case kind == "bond":
		return w.bond(l, t)
	}
	return w.tunnel(l, t)
}

// lower returns the Link of an interface as the one above sees it.
func (w walker) lower(index int, t traffic) paths.Link {
	l, err := w.byIndex(index)
	if err != nil {
		return unknown("if" + strconv.Itoa(index))
	}
	link := w.follow(l, t)
	link.Lower, link.Routed = union(link.Lower, []string{l.Attrs().Name}), false
	return link
}

// over returns the Link of an interface that needs all of some lower ones.
func over(name string, parts []paths.Link) paths.Link {
	if len(parts) == 0 {
		return unknown(name)
	}
	link := paths.Link{Base: parts[0].Base}
	for _, p := range parts {
		link.Ports, link.Needed, link.Unknown = union(link.Ports, p.Ports), union(link.Needed, p.Needed), union(link.Unknown, p.Unknown)
		link.Lower, link.Idle = union(link.Lower, p.Lower), union(link.Idle, p.Idle)
		if p.Base != link.Base {
			link.Base = name
		}
	}
	return link
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// addressHolder follows an interface that sends nothing itself.
func (w walker) addressHolder(l netlink.Link, t traffic) paths.Link {
	attrs, vrf := l.Attrs(), 0
	if l.Type() == "vrf" {
		vrf = attrs.Index
	} else if _, enslaved := attrs.Slave.(*netlink.VrfSlave); enslaved {
		vrf = attrs.MasterIndex
	}
	link := paths.Port(attrs.Name)
	if parts := w.routed(t, vrf); len(parts) > 0 {
		link = over(attrs.Name, parts)
	}
	link.Routed = true
	return link
}

// routed returns the links that the flows are routed to. device restricts the lookup to an interface or a VRF, unless it is 0.
func (w walker) routed(t traffic, device int) (parts []paths.Link) {
	var seen []int
	for _, f := range t.flows {
		w.dependsOn(f.to)
		for _, hop := range w.route(f, device).hops {
			if slices.Contains(seen, hop.index) {
				continue
			}
			seen = append(seen, hop.index)
			on, _ := w.byIndex(hop.index) // lower reports the error
			parts = append(parts, w.lower(hop.index, traffic{flows: t.flows, on: on, depth: t.depth}))
		}
	}
	return parts
}

// child follows a VLAN, a macvlan or the like. A parent in another namespace is taken to be physical, and is named by its index.
func (w walker) child(l netlink.Link, t traffic) paths.Link {
	attrs := l.Attrs()
	if attrs.NetNsID >= 0 {
		link := paths.Port(fmt.Sprint("if", attrs.ParentIndex))
		link.Lower = link.Ports
		return link
	}
	if vlan, ok := l.(*netlink.Vlan); ok {
		t.vlan = vlan.VlanId
	}
	return w.lower(attrs.ParentIndex, t)
}

// veth follows a patch cable into a bridge of this namespace. One that leaves the namespace is a container's NIC, and counts as physical.
func (w walker) veth(l netlink.Link, t traffic) paths.Link {
	attrs := l.Attrs()
	if attrs.NetNsID >= 0 {
		return paths.Port(attrs.Name)
	}
	switch peer, err := w.byIndex(attrs.ParentIndex); {
	case err != nil:
		return unknown(attrs.Name)
	case peer.Attrs().MasterIndex == 0:
		return paths.Port(attrs.Name)
	default:
		t.from = attrs.ParentIndex
		return w.lower(peer.Attrs().MasterIndex, t)
	}
}

// bridge follows the ports at which the bridge has learned the next hops, or else all that may be uplinks.
func (w walker) bridge(l netlink.Link, t traffic) paths.Link {
	var ports []int
	for _, mac := range w.nextHopMACs(t) {
		if port := w.bridgePort(l, mac, t.vlan); port != 0 && port != t.from && !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	if len(ports) == 0 {
		ports = uplinks(w.members(l), t.from)
	}
	if len(ports) > maxPorts {
		return unknown(l.Attrs().Name)
	}
	var parts []paths.Link
	for _, port := range ports {
		parts = append(parts, w.lower(port, t))
	}
	return over(l.Attrs().Name, parts)
}

// uplinks returns the ports of a bridge that may lead to other hosts. A tap or a veth usually leads to a guest, so it counts only if the
// bridge has nothing better.
func uplinks(members []netlink.Link, except int) []int {
	var physical, veths, taps []int
	for _, m := range members {
		switch index := m.Attrs().Index; {
		case index == except || m.Type() == "dummy":
		case m.Type() == "tuntap":
			taps = append(taps, index)
		case m.Type() == "veth" || m.Type() == "netkit":
			veths = append(veths, index)
		default:
			physical = append(physical, index)
		}
	}
	switch {
	case len(physical) > 0:
		return physical
	case len(veths) > 0:
		return veths
	}
	return taps
}

// bond follows the members that have a carrier. It needs none of them if it has several and monitors their links.
func (w walker) bond(l netlink.Link, t traffic) paths.Link {
	members := w.members(l)
	up := keep(members, func(m netlink.Link) bool { return m.Attrs().RawFlags&unix.IFF_LOWER_UP != 0 })
	active := keep(up, func(m netlink.Link) bool {
		slave, ok := m.Attrs().Slave.(*netlink.BondSlave)
		return ok && slave.State == netlink.BondStateActive
	})
	var parts []paths.Link
	var lower, idle []string
	for _, m := range members {
		part := w.lower(m.Attrs().Index, t)
		if slices.Contains(up, m) {
			parts = append(parts, part)
		}
		if slices.Contains(active, m) {
			lower, idle = union(lower, part.Lower), union(idle, part.Idle)
		} else {
			idle = union(idle, union(part.Lower, part.Idle))
		}
	}
	link := over(l.Attrs().Name, parts)
	link.Lower, link.Idle = lower, idle
	if bond, ok := l.(*netlink.Bond); ok && (bond.Miimon > 0 || bond.ArpInterval > 0) {
		link.Needed = slices.DeleteFunc(link.Needed, func(port string) bool {
			return slices.ContainsFunc(parts, func(p paths.Link) bool { return !slices.Contains(p.Needed, port) })
		})
	}
	return link
}

// keep returns the members that pass a test, or all of them if none does.
func keep(members []netlink.Link, test func(netlink.Link) bool) []netlink.Link {
	if kept := slices.DeleteFunc(slices.Clone(members), func(m netlink.Link) bool { return !test(m) }); len(kept) > 0 {
		return kept
	}
	return members
}

// tunnel follows the route of a tunnel's outer packets. It also counts the interface with their local address, where the replies arrive.
// Any other type of interface is unknown.
func (w walker) tunnel(l netlink.Link, t traffic) paths.Link {
	name := l.Attrs().Name
	ends, ok := endsOf(l)
	if !ok || l.Attrs().NetNsID >= 0 { // the outer packets are sent in another namespace
		return unknown(name)
	}
	outer := traffic{depth: t.depth}
	for _, remote := range w.remotes(l, ends.remote, t) {
		outer.flows = append(outer.flows, flow{ends.local, remote})
	}
	var parts []paths.Link
	if ends.device != 0 {
		outer.on, _ = w.byIndex(ends.device) // lower reports the error
		parts = append(parts, w.lower(ends.device, outer))
		if ends.local.Is6() { // with a source address, IPv6 takes the device as a mere preference
			parts = append(parts, w.routed(outer, ends.device)...)
		}
	} else if parts = w.routed(outer, 0); len(parts) == 0 {
		return unknown(name)
	}
	if owner := w.owner(ends.local); owner != nil && owner.Attrs().Index != l.Attrs().Index {
		if outer.on = owner; !w.follow(owner, outer).Routed {
			parts = append(parts, w.lower(owner.Attrs().Index, outer))
		}
	}
	return over(name, parts)
}

// remotes returns the outer destinations of a tunnel's traffic. A VXLAN has one for each MAC address, and its configured one for the rest.
func (w walker) remotes(l netlink.Link, configured netip.Addr, t traffic) (list []netip.Addr) {
	if l.Type() == "vxlan" {
		for _, mac := range w.nextHopMACs(t) {
			if remote := w.vxlanRemote(l, mac); remote.IsValid() && !slices.Contains(list, remote) {
				list = append(list, remote)
			}
		}
	}
	if len(list) == 0 && configured.IsValid() {
		return []netip.Addr{configured}
	}
	return list
}

// tunnelEnds is the outer header of a tunnel, and the index of the interface that it is bound to. Each may be unset.
type tunnelEnds struct {
	local, remote netip.Addr
	device        int
}

// endsOf reports false unless the interface is a tunnel whose outer packets follow from its own settings.
func endsOf(l netlink.Link) (tunnelEnds, bool) {
	device := l.Attrs().ParentIndex
	switch l := l.(type) {
	case *netlink.Vxlan:
		return tunnelEnds{addrOf(l.SrcAddr), addrOf(l.Group), l.VtepDevIndex}, !l.FlowBased
	case *netlink.Geneve:
		return tunnelEnds{remote: addrOf(l.Remote)}, true
	case *netlink.Gretap:
		return tunnelEnds{addrOf(l.Local), addrOf(l.Remote), device}, !l.FlowBased
	case *netlink.Gretun:
		return tunnelEnds{addrOf(l.Local), addrOf(l.Remote), device}, !l.FlowBased
	case *netlink.Iptun:
		return tunnelEnds{addrOf(l.Local), addrOf(l.Remote), device}, !l.FlowBased
	case *netlink.Sittun:
		return tunnelEnds{addrOf(l.Local), addrOf(l.Remote), device}, true
	case *netlink.Ip6tnl:
		return tunnelEnds{addrOf(l.Local), addrOf(l.Remote), device}, !l.FlowBased
	}
	return tunnelEnds{}, false
}

// addrOf returns the zero Addr for an address that is absent or unspecified.
func addrOf(b []byte) netip.Addr {
	if ip, _ := netip.AddrFromSlice(b); !ip.Unmap().IsUnspecified() {
		return ip.Unmap()
	}
	return netip.Addr{}
}
