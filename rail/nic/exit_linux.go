package nic

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"railyard/rail/paths"
)

// Exits returns the ways from a local address to each remote one, in that order: the next hops that the kernel prefers, and those of the
// alternatives whose route is as specific. It returns nothing for what it cannot look up; Routes then reports the error.
func Exits(from netip.Addr, remote []paths.Address, alternatives []string) (list []Exit) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil
	}
	defer h.Close()
	k := kernel{h, make(map[int]string)}
	var others []int
	for _, name := range alternatives {
		if link, err := h.LinkByName(name); err == nil {
			others, k.names[link.Attrs().Index] = append(others, link.Attrs().Index), name
		}
	}
	for _, r := range remote[:min(len(remote), paths.MaxAddresses)] {
		to := paths.IP(r.Address)
		plain, err := k.lookup(from, to, 0)
		if err != nil || plain.Type != unix.RTN_UNICAST {
			continue
		}
		hops := hopsOf(plain)
		for _, hop := range hops {
			list = append(list, Exit{NIC: k.name(hop.LinkIndex), Preferred: true, Sole: !spreads(hops),
				Direct: direct(hop, to), Spare: r.Secondary})
		}
		for _, index := range others {
			if slices.ContainsFunc(hops, func(hop *netlink.NexthopInfo) bool { return hop.LinkIndex == index }) {
				continue
			}
			if hop, bits := k.hopOn(index, from, to); hop != nil && bits >= prefixLength(plain) {
				list = append(list, Exit{NIC: k.name(index), Direct: direct(hop, to), Spare: r.Secondary})
			}
		}
	}
	return list
}

// Index returns the index of the named interface, or 0 if there is none.
func Index(name string) int {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return 0
	}
	return link.Attrs().Index
}

// HasRoute reports whether the main table has a route over an interface, other than the link-local one. It may read the whole table.
func HasRoute(name string) (found bool) {
	index := Index(name)
	// A table that cannot be read counts as empty.
	_ = netlink.RouteListFilteredIter(netlink.FAMILY_ALL, &netlink.Route{}, 0, func(r netlink.Route) bool {
		found = r.Type == unix.RTN_UNICAST && (r.Dst == nil || !r.Dst.IP.IsLinkLocalUnicast()) &&
			slices.ContainsFunc(hopsOf(&r), func(hop *netlink.NexthopInfo) bool { return index != 0 && hop.LinkIndex == index })
		return !found
	})
	return found
}

// direct reports whether a next hop is the destination itself. Routing daemons name it as the gateway of an unnumbered link.
func direct(hop *netlink.NexthopInfo, to netip.Addr) bool {
	gateway, _ := netip.AddrFromSlice(hop.Gw)
	return hop.Via == nil && (hop.Gw == nil || gateway.Unmap() == to)
}
