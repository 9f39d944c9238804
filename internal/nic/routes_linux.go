package nic

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"railyard/internal/paths"
)

// Routes asks the kernel for the route of each pair of TCP addresses, up to paths.MaxRoutes. Pairs within this host are left out.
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
		if l.Kind != "tcp" || l.Away || l.NIC == "" || !from.IsGlobalUnicast() {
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
			if route := k.route(link.Attrs().Index, from, to); route != (paths.Route{}) {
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

// route describes the route between two addresses, of which the first is on the NIC with index own.
func (k kernel) route(own int, from, to netip.Addr) (r paths.Route) {
	// Without FIBMatch a lookup by NIC never fails: the kernel assumes that the destination is on the link.
	query := netlink.RouteGetOptions{SrcAddr: from.AsSlice(), FIBMatch: true}
	plain, err := k.RouteGetWithOptions(to.AsSlice(), &query)
	if err != nil || len(plain) == 0 || plain[0].Type == unix.RTN_LOCAL {
		return paths.Route{Unreachable: errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH)}
	}
	hops := hopsOf(&plain[0])
	r.Multipath = slices.ContainsFunc(hops, func(h *netlink.NexthopInfo) bool { return h.LinkIndex != hops[0].LinkIndex })
	if !r.Multipath {
		r.Egress, r.NextHop = k.name(hops[0].LinkIndex), neighbor(hops[0], to)
		if hops[0].LinkIndex == own {
			r.PinnedNextHop = r.NextHop
			return r
		}
	}
	if query.OifIndex = own; to.Is6() {
		query.SrcAddr = nil // with a source, IPv6 takes the NIC as a mere preference
	}
	pinned, err := k.RouteGetWithOptions(to.AsSlice(), &query)
	if err != nil || len(pinned) == 0 {
		return r
	}
	for _, h := range hopsOf(&pinned[0]) {
		if h.LinkIndex == own {
			gateway, _ := netip.AddrFromSlice(h.Gw)
			r.Gateway, r.PinnedNextHop = gateway.Unmap(), neighbor(h, to)
			r.Pinnable = canPin() && prefixLength(&pinned[0]) >= prefixLength(&plain[0])
		}
	}
	return r
}

func hopsOf(r *netlink.Route) []*netlink.NexthopInfo {
	if len(r.MultiPath) > 0 {
		return r.MultiPath
	}
	return []*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw}}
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
	if hop.Gw != nil || !to.Is4() {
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
