package nics

import (
	"net/netip"
	"slices"
	"strings"

	"go.uber.org/zap"

	"railyard/internal/nic"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// Snapshot is the node's set of devices at one moment. Neither it nor its slices may be modified.
//
// Invariant: index i of Bindings, Devices, Missing and Addresses describes the same device.
type Snapshot struct {
	// Serial increases whenever Devices changes, so that a peer can tell which of two lists is newer.
	Serial uint64
	// Bindings have the addresses that the listeners are bound to, with the ports that the kernel chose.
	Bindings []rail.Binding
	// Devices are what the node advertises to its peers.
	Devices []*wire.Device
	// Missing says why a device is currently absent from the host. It is nil for those that are present.
	Missing []error
	// Addresses are the devices as the path manager sees them, followed by the addresses that are only dialed from.
	Addresses []paths.Address

	hostPrefixes  []netip.Prefix // all addresses of the host, including those that the node does not use
	sharedSubnets []*rail.SharedSubnetError
	ignored       []*rail.IgnoredError
	unbound       []rail.Event // a warning for each wanted binding that has no listener yet
}

// Index returns the position of the device that is bound to address, or -1.
func (s *Snapshot) Index(address string) int {
	return slices.IndexFunc(s.Bindings, func(b rail.Binding) bool { return b.Address == address })
}

// IsLocal reports whether address belongs to this host, though not necessarily to this node.
func (s *Snapshot) IsLocal(address string) bool {
	ip := paths.IP(address).WithZone("")
	return ip.IsLoopback() || slices.ContainsFunc(s.hostPrefixes, func(p netip.Prefix) bool { return p.Addr().Unmap() == ip })
}

// Warnings returns an event for each current problem with a local NIC. Their Peer field is empty.
func (s *Snapshot) Warnings() (list []rail.Event) {
	for _, shared := range s.sharedSubnets {
		list = append(list, rail.Event{Kind: rail.DeviceWarning, Local: strings.Join(shared.Cards, ","), Cause: shared})
	}
	for _, ignored := range s.ignored {
		list = append(list, rail.Event{Kind: rail.DeviceIgnored, Local: ignored.Card, Cause: ignored})
	}
	for i, why := range s.Missing {
		if why != nil {
			list = append(list, rail.Event{Kind: rail.DeviceWarning, Local: s.Bindings[i].Address, Cause: why})
		}
	}
	return append(list, s.unbound...)
}

// publish replaces the current snapshot.
func (t *Tracker) publish(host rail.Host, serial uint64, unbound []rail.Event) {
	s := &Snapshot{Serial: serial, Addresses: t.pathAddresses(host), unbound: append(unbound, t.absentNICs(host)...)}
	for _, d := range t.devices {
		s.Bindings, s.Devices, s.Missing = append(s.Bindings, d.bound), append(s.Devices, d.advertised), append(s.Missing, d.missing)
	}
	for _, a := range host.Addresses {
		s.hostPrefixes = append(s.hostPrefixes, a.Prefix)
	}
	s.sharedSubnets = sharedSubnets(host, s)
	if t.usesAllNICs() {
		s.ignored = host.Ignored()
	}
	t.current.Store(s)
}

// absentNICs returns a warning for each NIC that the configuration names but that has no address to listen on.
func (t *Tracker) absentNICs(host rail.Host) (list []rail.Event) {
	for _, b := range t.cfg.Bindings {
		inUse := slices.ContainsFunc(t.devices, func(d *device) bool { return d.requested.Name == b.Name })
		if b.Follows() && !inUse && len(rail.Choose([]rail.Binding{b}, host)) == 0 {
			list = append(list, unboundWarning(b, errNICAbsent))
		}
	}
	return list
}

// pathAddresses builds Snapshot.Addresses.
func (t *Tracker) pathAddresses(host rail.Host) (list []paths.Address) {
	wildcard := slices.ContainsFunc(t.cfg.Bindings, rail.Binding.Wildcard)
	for _, d := range t.devices {
		a := paths.Address{Kind: d.bound.Kind, Address: d.advertised.GetAddress(), Bound: d.bound.Address,
			Plane: d.bound.Plane, Away: d.missing != nil, Role: paths.Role(d.bound.Role), Connections: d.bound.Connections}
		ip := paths.IP(a.Bound)
		d.findNIC(host, ip)
		a.NIC, a.Subnet = d.lastSeenOn.Card, d.lastSeenOn.Prefix
		if a.NIC != "" && t.OverIP(a.Kind) {
			nic.Describe(&a)
		}
		// A wildcard listens on everything. Loopback, and a NIC's IPv6 address beside its IPv4 one, add no redundancy.
		a.Secondary = wildcard && !d.explicit && (ip.IsLoopback() || ip.Is6() && t.listensOnIPv4(d.requested.Name))
		list = append(list, a)
	}
	for i, d := range t.devices {
		if !d.explicit && d.missing == nil {
			list = appendIPv6Source(list, list[i], host)
		}
	}
	return list
}

// findNIC records which NIC has the device's address. While none has, the previous answer stands.
func (d *device) findNIC(host rail.Host, ip netip.Addr) {
	i := slices.IndexFunc(host.Addresses, func(l rail.LocalAddress) bool {
		return !ip.IsLoopback() && l.Prefix.Addr().Unmap() == ip.WithZone("") && (ip.Zone() == "" || ip.Zone() == l.Card)
	})
	if i >= 0 {
		d.lastSeenOn = host.Addresses[i]
	}
}

func (t *Tracker) listensOnIPv4(name string) bool {
	return slices.ContainsFunc(t.devices, func(d *device) bool {
		return d.missing == nil && d.requested.Name == name && paths.IP(d.bound.Address).Is4()
	})
}

// appendIPv6Source adds a dial-only IPv6 address for a NIC that listens on IPv4 only, so that it can reach peers that have only IPv6.
func appendIPv6Source(list []paths.Address, a paths.Address, host rail.Host) []paths.Address {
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

// sharedSubnets returns the subnets in which one NIC may answer ARP requests for another, so that two rails arrive on the same NIC.
func sharedSubnets(host rail.Host, s *Snapshot) []*rail.SharedSubnetError {
	return slices.DeleteFunc(rail.SharedSubnets(host.Addresses, s.Bindings), func(shared *rail.SharedSubnetError) bool {
		return !slices.ContainsFunc(s.Addresses, func(a paths.Address) bool {
			return slices.Contains(shared.Cards, a.NIC) && (a.MAC == "" || a.WeakARP && shared.Subnet.Addr().Is4())
		})
	})
}

// Announce logs an event about a local NIC and publishes it to subscribers.
func (t *Tracker) Announce(e rail.Event) {
	t.log(e)
	t.cfg.Events.Publish(e)
}

func (t *Tracker) log(e rail.Event) {
	level := zap.InfoLevel
	if e.Kind == rail.DeviceWarning {
		level = zap.WarnLevel
	}
	t.cfg.Log.Log(level, "local NIC changed", zap.Stringer("event", e.Kind), zap.String("local", e.Local), zap.Error(e.Cause))
}
