package nic

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"railyard/rail/paths"
)

// Routes asks the kernel for the route of each pair of TCP or verbs addresses, up to paths.MaxRoutes. Pairs within this host are left out.
func Routes(local, remote []paths.Address) (map[paths.Pair]paths.Route, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("opening netlink to look up routes: %w", err)
	}
	defer h.Close()
	k := kernel{h, make(map[int]string)}
	routes := make(map[paths.Pair]paths.Route)
	for _, l := range local {
		from := paths.IP(l.Bound)
		if l.Kind != "tcp" && !l.IsRDMA() || l.Away || l.NIC == "" || !from.IsGlobalUnicast() {
			continue
		}
		link, err := h.LinkByName(l.NIC)
		if err != nil { // it has just gone
			continue
		}
		k.names[link.Attrs().Index] = l.NIC
		for _, r := range remote {
			to := paths.IP(r.Address)
			if r.Kind != l.Kind || !to.IsGlobalUnicast() || to.Is4() != from.Is4() || len(routes) >= paths.MaxRoutes {
				continue
			}
			route := k.routeOf(l, link.Attrs().Index, to)
			if r.Source.IsValid() && r.Source.Is4() == from.Is4() && route.Strays(l.NIC) {
				route = k.routeOf(l, link.Attrs().Index, r.Source)
			}
			if route != (paths.Route{}) {
				routes[paths.Pair{Local: l.Bound, Remote: r.Address}] = route
			}
		}
	}
	return routes, nil
}

type kernel struct {
	*netlink.Handle
	names map[int]string
}

func (k kernel) name(index int) string {
	if k.names[index] == "" {
		if link, err := k.LinkByIndex(index); err == nil {
			k.names[index] = link.Attrs().Name
		}
	}
	return k.names[index]
}

// routeOf describes the route from a local address, whose NIC has the index own.
func (k kernel) routeOf(a paths.Address, own int, to netip.Addr) paths.Route {
	from := paths.IP(a.Bound)
	if a.Tied {
		hop, _ := k.hopOn(own, from, to)
		if hop == nil {
			return paths.Route{Unreachable: true}
		}
		return paths.Route{Egress: a.NIC}
	}
	plain, err := k.lookup(from, to, 0)
	if err != nil || plain.Type == unix.RTN_LOCAL {
		return paths.Route{Unreachable: errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH)}
	}
	hops := hopsOf(plain)
	r := paths.Route{Multipath: spreads(hops)}
	if r.Multipath {
		var names []string
		for _, hop := range hops {
			names = append(names, k.name(hop.LinkIndex))
		}
		r.Hops = paths.JoinHops(names)
	} else {
		r.Egress, r.NextHop = k.name(hops[0].LinkIndex), neighbor(hops[0], to)
	}
	switch {
	case !r.Multipath && hops[0].LinkIndex == own:
		r.PinnedNextHop = r.NextHop
	case a.Shared: // it is pinned only as a Tied address
	default:
		r.Filtered = a.IsRDMA() && filtersReplies(a, r)
		if hop, bits := k.hopOn(own, from, to); hop != nil {
			gateway, _ := netip.AddrFromSlice(hop.Gw)
			r.Gateway, r.PinnedNextHop = gateway.Unmap(), neighbor(hop, to)
			r.Pinnable = canPin() && bits >= prefixLength(plain) && !r.Filtered
		}
	}
	return r
}

// filtersReplies reports whether strict reverse-path filtering drops what arrives on an address's NIC, because the route back avoids it.
// A pinned dial then fails. Its ARP request also directs the peer to that NIC, which breaks ordinary sockets for several seconds.
func filtersReplies(a paths.Address, r paths.Route) bool {
	return paths.IP(a.Bound).Is4() && !slices.Contains(r.Exits(), a.NIC) && sysctl(a.NIC, "rp_filter") == 1
}

// lookup returns the route of a socket that is bound to the NIC with that index, or of an ordinary one if it is 0.
func (k kernel) lookup(from, to netip.Addr, index int) (*netlink.Route, error) {
	// Without FIBMatch a lookup by NIC never fails: the kernel assumes that the destination is on the link.
	query := netlink.RouteGetOptions{SrcAddr: from.AsSlice(), OifIndex: index, FIBMatch: true}
	if index != 0 && to.Is6() {
		query.SrcAddr = nil // with a source, IPv6 takes the NIC as a mere preference
	}
	found, err := k.RouteGetWithOptions(to.AsSlice(), &query)
	if err != nil || len(found) == 0 {
		return nil, cmp.Or(err, errNoReply)
	}
	return &found[0], nil
}

var errNoReply = errors.New("the kernel returned no route")

// hopOn returns the next hop of a socket that is bound to a NIC, or nil, and the length of its route's prefix.
func (k kernel) hopOn(index int, from, to netip.Addr) (hop *netlink.NexthopInfo, bits int) {
	route, err := k.lookup(from, to, index)
	if err != nil {
		return nil, 0
	}
	for _, h := range hopsOf(route) {
		if h.LinkIndex == index {
			hop = h
		}
	}
	return hop, prefixLength(route)
}

func hopsOf(r *netlink.Route) []*netlink.NexthopInfo {
	if len(r.MultiPath) > 0 {
		return r.MultiPath
	}
	return []*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via}}
}

// spreads reports whether next hops are on more than one NIC.
func spreads(hops []*netlink.NexthopInfo) bool {
	return slices.ContainsFunc(hops, func(h *netlink.NexthopInfo) bool { return h.LinkIndex != hops[0].LinkIndex })
}

func prefixLength(r *netlink.Route) (bits int) {
	if r.Dst != nil {
		bits, _ = r.Dst.Mask.Size()
	}
	return bits
}

// neighbor returns the MAC address in the ARP cache for a destination on the link, or "". It asks for one entry, since the whole table
// grows with the number of peers.
func neighbor(hop *netlink.NexthopInfo, to netip.Addr) string {
	if hop.Gw != nil || hop.Via != nil || !to.Is4() {
		return ""
	}
	req := nl.NewNetlinkRequest(unix.RTM_GETNEIGH, 0)
	req.AddData(&netlink.Ndmsg{Family: unix.AF_INET, Index: uint32(hop.LinkIndex)})
	req.AddData(nl.NewRtAttr(unix.NDA_DST, to.AsSlice()))
	replies, err := req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWNEIGH)
	if err != nil || len(replies) == 0 {
		return ""
	}
	n, err := netlink.NeighDeserialize(replies[0])
	if err != nil {
		return ""
	}
	return n.HardwareAddr.String()
}
