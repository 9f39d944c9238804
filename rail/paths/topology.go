package paths

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// Address is one address of a node. Only Kind and Address are known of a peer that sends no path report.
type Address struct {
	// Address is what peers dial. Bound is what the node's own sockets bind to; it differs behind NAT.
	Kind, Address, Bound string
	// NIC is the interface that has the address, and Parent the lowest one under it that all its traffic passes, if there is one.
	NIC, Parent, MAC string
	Plane            string
	Subnet           netip.Prefix
	// PinnedPort is the port of a listener that is bound to NIC, or 0.
	PinnedPort uint16
	// Down means no carrier. Away means that the host no longer has the address.
	Down, Away bool
	// Secondary addresses need no rail of their own. They stand in for the main address of their NIC, or else are a last resort.
	Secondary bool
	// WeakARP means that NIC answers ARP for the addresses of other NICs.
	WeakARP bool
	// DialOnly addresses have no listener.
	DialOnly bool
	// Role and Connections are the binding's.
	Role        Role
	Connections int
	// Drained means that the NIC is out of service, and Forced that it is not even a last resort. Forced is not reported to peers.
	Drained, Forced bool
	// Shared means that NIC, if it is a real one, is only one of several that may carry the address. Tied means that the address's
	// sockets are always bound to NIC. Neither is reported to peers.
	Shared, Tied bool

	// The remaining fields are what this node has found out about an address of its peer.

	// Unlisted means that the application has given the address, and the peer does not list it. It may be that of a proxy or a forwarded
	// port, and a probe will show which of the peer's addresses is behind it.
	Unlisted bool
	// Behind is that address, once it is known.
	Behind string
	// Translated means that some connection of the peer has come through a NAT or proxy, so that the route to this address need not be
	// the one that replies take. Source is then where connections from this address come from, if there has been one.
	Translated bool
	Source     netip.Addr
}

// IsRDMA reports whether the address is that of an RDMA port. Only its connection setup follows the kernel's routes, and no data does.
func (a *Address) IsRDMA() bool { return a.Kind == "verbs" }

// Route is a kernel's route from one of its addresses to one of the peer's. The zero value is unknown, and assumed to use the
// address's own NIC.
type Route struct {
	// Egress is the NIC that an ordinary socket sends on. It is empty with Multipath (ECMP over several NICs) and Unreachable.
	Egress                 string
	Multipath, Unreachable bool
	// Pinnable means that the address's own NIC has an equally specific route, which a socket bound to that NIC would use.
	Pinnable bool
	// Filtered means that rp_filter drops the replies that arrive on an RDMA port's own NIC. It is not reported to peers.
	Filtered bool
	// Forbidden means that Egress must carry no data. Allowed means that it may although it has none of the node's addresses, and is not
	// reported to peers.
	Forbidden, Allowed bool
	// Hops has the NICs of a Multipath route if they are known; see JoinHops.
	Hops string
	// Gateway is the next hop on the address's own NIC, if there is one.
	Gateway netip.Addr
	// NextHop and PinnedNextHop are the MAC addresses that an ordinary and a pinned socket send to, if the peer is on the link.
	NextHop, PinnedNextHop string
}

// hopSeparator cannot be part of an interface's name.
const hopSeparator = "/"

// JoinHops returns the value of Route.Hops, which is a string so that routes can be compared.
func JoinHops(nics []string) string { return strings.Join(sorted(nics), hopSeparator) }

// Exits returns the NICs that an ordinary socket is known to send on.
func (r Route) Exits() []string {
	if names := cmp.Or(r.Egress, r.Hops); names != "" {
		return strings.Split(names, hopSeparator)
	}
	return nil
}

// Strays reports whether an ordinary socket fails to send on the given NIC.
func (r Route) Strays(nic string) bool {
	return r.Unreachable || r.Multipath || r.Egress != "" && r.Egress != nic
}

// Pair is the Bound address of one host and the Address of its peer.
type Pair struct{ Local, Remote string }

// Path is a pair and how its sockets are made. A pinned end is bound to its NIC, and sends and receives only there.
type Path struct {
	Pair
	PinLocal, PinRemote bool
}

// Host is one end's addresses and its routes to the other end.
type Host struct {
	Addresses []Address
	Routes    map[Pair]Route
	// Links has the interfaces that are not physical NICs, or that are drained.
	Links map[string]Link
}

// Topology is what is known about both ends.
type Topology struct {
	Local, Remote Host
	// SameHost means that loopback addresses reach the peer.
	SameHost bool
}

// Equivalent reports whether two topologies differ in nothing but their ARP caches.
func (t *Topology) Equivalent(u *Topology) bool {
	same := func(a, b Host) bool {
		return slices.Equal(a.Addresses, b.Addresses) && a.SameLinks(&b) && maps.EqualFunc(a.Routes, b.Routes, func(p, q Route) bool {
			p.NextHop, p.PinnedNextHop = q.NextHop, q.PinnedNextHop
			return p == q
		})
	}
	return t == u || same(t.Local, u.Local) && same(t.Remote, u.Remote)
}

// ends returns the two addresses of a pair. An address that is not listed is returned bare.
func (t *Topology) ends(p Pair) (local, remote Address) {
	local, remote = Address{Address: p.Local, Bound: p.Local}, Address{Address: p.Remote}
	if i := slices.IndexFunc(t.Local.Addresses, func(a Address) bool { return a.Bound == p.Local }); i >= 0 {
		local = t.Local.Addresses[i]
	}
	if i := slices.IndexFunc(t.Remote.Addresses, func(a Address) bool { return a.Address == p.Remote }); i >= 0 {
		remote = t.Remote.Addresses[i]
	}
	return local, remote
}

// Dial is how to open a connection on a path. NIC is empty unless the local end is pinned.
type Dial struct{ Kind, From, NIC, To string }

// Dial returns how to connect on p.
func (t *Topology) Dial(p Path) Dial {
	l, r := t.ends(p.Pair)
	d := Dial{Kind: l.Kind, From: p.Local, To: Zoned(p.Local, p.Remote)}
	if p.PinLocal || l.Tied {
		d.NIC = l.NIC
	}
	if p.PinRemote {
		d.To = netip.AddrPortFrom(IP(d.To), r.PinnedPort).String()
	}
	return d
}

// FollowsCarrier reports whether a path loses its carrier with a local NIC that has the given addresses.
func (t *Topology) FollowsCarrier(p Pair, nic string, addresses []netip.Addr) bool {
	if l, _ := t.ends(p); l.Shared {
		return l.NIC == nic && !t.Local.Routes[p].Multipath
	}
	return IP(p.Local).IsValid() && slices.Contains(addresses, IP(p.Local))
}

// IP returns the IP address in "ip:port". It is invalid for a host name or a transport's own notation.
func IP(address string) netip.Addr {
	ap, _ := netip.ParseAddrPort(address)
	return ap.Addr().Unmap()
}

// PortOf returns the port in "ip:port", or 0.
func PortOf(address string) uint16 {
	ap, _ := netip.ParseAddrPort(address)
	return ap.Port()
}

// Canonical returns "ip:port" as a node advertises it, or "" for a host name or a transport's own notation.
func Canonical(address string) string {
	if ip := IP(address); ip.IsValid() {
		return netip.AddrPortFrom(ip, PortOf(address)).String()
	}
	return ""
}

// Routed reports whether address is an IP address other than loopback. Only such sources are worth trying against other destinations.
func Routed(address string) bool {
	ip := IP(address)
	return ip.IsValid() && !ip.IsLoopback()
}

// Zoned returns remote with the zone of local if it is link-local, since a zone has no meaning on another host.
func Zoned(local, remote string) string {
	r, err := netip.ParseAddrPort(remote)
	if err != nil || !r.Addr().IsLinkLocalUnicast() || IP(local).Zone() == "" {
		return remote
	}
	return netip.AddrPortFrom(r.Addr().WithZone(IP(local).Zone()), r.Port()).String()
}

// link names what fails when the address's cable is pulled. An address with no known NIC counts as a NIC of its own.
func (a *Address) link() string {
	switch {
	case a.Parent != "":
		return a.Parent
	case a.NIC != "":
		return a.NIC
	case a.Bound != "":
		return a.Bound
	}
	return a.Address
}

// Reasons why two addresses cannot form a rail.
var (
	errOtherKind   = errors.New("the NICs use different transports")
	errOtherFamily = errors.New("one has an IPv4 address and the other an IPv6 address: give both NICs one of the same family")
	errOtherPlane  = errors.New("they are labeled with different planes")
	errNoAddress   = errors.New("the peer advertises no address")
	errLoopback    = errors.New("loopback leads to its own host only: name a NIC's address in Config.Rails")
	errLinkLocal   = errors.New("a link-local address is reachable only from a link-local address on the same link")
)

// fit returns why two addresses cannot form a rail, or nil.
func (t *Topology) fit(l, r *Address) error {
	from, to := IP(l.Bound), IP(r.Address)
	switch {
	case l.Kind != r.Kind:
		return errOtherKind
	case r.Address == "":
		return errNoAddress
	case l.Plane != "" && r.Plane != "" && l.Plane != r.Plane:
		return errOtherPlane
	case !from.IsValid() || !to.IsValid(): // only a dial can tell
		return nil
	case from.Is4() != to.Is4():
		return errOtherFamily
	case (from.IsLoopback() || to.IsLoopback()) && !t.SameHost:
		return errLoopback
	case from.IsLinkLocalUnicast() != to.IsLinkLocalUnicast():
		return errLinkLocal
	}
	return nil
}
