package nics

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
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

	selection     *selection
	wants         []*want         // by device
	carrierUp     map[string]bool // of the NICs that may carry a shared address
	speeds        map[netip.Addr]uint64
	sharedSubnets []*rail.SharedSubnetError
	ignored       []*rail.IgnoredError
	unbound       []rail.Event // a warning for each wanted binding that has no listener yet
}

// Index returns the position of the device that is bound to address, or -1.
func (s *Snapshot) Index(address string) int {
	return slices.IndexFunc(s.Bindings, func(b rail.Binding) bool { return b.Address == address })
}

// wantAt returns why the node has the device that is bound to address, or nil.
func (s *Snapshot) wantAt(address string) *want {
	if i := s.Index(address); i >= 0 {
		return s.wants[i]
	}
	return nil
}

// ByNIC returns the address of each device, once for each NIC that has it or that is named to carry it.
func (s *Snapshot) ByNIC() (list []paths.Address) {
	for i, w := range s.wants {
		a := s.Addresses[i]
		if _, isCarrier := w.carrier(a.NIC); !isCarrier || !w.homeless {
			list = append(list, a)
		}
		for _, c := range w.carriers {
			if w.homeless {
				a.NIC, a.Parent, a.Role = c.Name, "", paths.Role(c.Role)
				list = append(list, a)
			}
		}
	}
	return list
}

// equivalent reports whether the peers' rails need not be reconsidered.
func (s *Snapshot) equivalent(other *Snapshot) bool {
	return slices.Equal(s.Addresses, other.Addresses) && maps.Equal(s.carrierUp, other.carrierUp) &&
		slices.EqualFunc(s.wants, other.wants, func(a, b *want) bool {
			return slices.Equal(a.carriers, b.carriers) && a.anyNIC == b.anyNIC
		})
}

// IsLocal reports whether address belongs to this host, though not necessarily to this node.
func (s *Snapshot) IsLocal(address string) bool {
	ip := paths.IP(address).WithZone("")
	return ip.IsLoopback() || len(s.selection.holders[ip]) > 0
}

// ReachedOwnHost reports whether a connection to dialed, which arrived at a peer's address arrived, has stayed on this host. The kernel
// may forward connections to a local address elsewhere, as it does for a Kubernetes service.
func (s *Snapshot) ReachedOwnHost(dialed, arrived string) bool {
	return s.IsLocal(dialed) && (!paths.Routed(dialed) || !paths.Routed(arrived) || s.IsLocal(arrived))
}

// Ownership says whether a connection to an address reaches this node.
type Ownership uint8

// An address is Possibly the node's if the node has merely found it on the host, and it is no NIC's main one. It may be a service's, which
// every host has and forwards to the service's backends.
const (
	Not Ownership = iota
	Possibly
	Certainly
)

// Ownership classifies an address.
func (s *Snapshot) Ownership(address string) Ownership {
	for i, w := range s.wants {
		switch a := &s.Addresses[i]; {
		case a.Away || a.Address != address && a.Bound != address:
		case w.incidental:
			return Possibly
		default:
			return Certainly
		}
	}
	return Not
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
		if why != nil && !s.wants[i].optional() {
			list = append(list, rail.Event{Kind: rail.DeviceWarning, Local: s.Bindings[i].Address, Cause: why})
		}
	}
	return append(list, s.unbound...)
}

// publish replaces the current snapshot.
func (t *Tracker) publish(chosen *selection, serial uint64, unbound []rail.Event) {
	s := &Snapshot{Serial: serial, Addresses: t.pathAddresses(chosen), selection: chosen, carrierUp: make(map[string]bool),
		unbound: slices.Concat(t.catchAllFailure, unbound)}
	for _, d := range t.devices {
		s.Bindings, s.Devices, s.Missing = append(s.Bindings, d.bound), append(s.Devices, d.advertised), append(s.Missing, d.missing)
		s.wants = append(s.wants, d.want)
		for _, c := range d.want.carriers {
			s.carrierUp[c.Name] = chosen.cards[c.Name] != nil && chosen.cards[c.Name].Up
		}
	}
	for _, b := range chosen.absent(func(name string) bool { return t.usesKernelRoutes(rail.KindTCP) && nic.HasRoute(name) }) {
		if !slices.ContainsFunc(t.devices, func(d *device) bool { return b.Covers(d.requested.Name, paths.IP(d.requested.Address)) }) {
			s.unbound = append(s.unbound, unboundWarning(b, errNICAbsent))
		}
	}
	s.speeds = readSpeeds(nic.Sysfs, chosen, s.Addresses)
	s.sharedSubnets = sharedSubnets(chosen.host, s)
	if t.usesAllNICs() {
		hostAddress := slices.ContainsFunc(chosen.wants, func(w *want) bool { return w.anyNIC })
		s.ignored = slices.DeleteFunc(chosen.host.Ignored(), func(e *rail.IgnoredError) bool {
			return hostAddress && chosen.unnumbered(e.Card) ||
				slices.ContainsFunc(chosen.wants, func(w *want) bool { return w.Name == e.Card })
		})
	}
	t.current.Store(s)
}

// pathAddresses builds Snapshot.Addresses.
func (t *Tracker) pathAddresses(s *selection) (list []paths.Address) {
	wildcard := slices.ContainsFunc(t.cfg.Bindings, rail.Binding.Wildcard)
	for _, d := range t.devices {
		a := paths.Address{Kind: d.bound.Kind, Address: d.advertised.GetAddress(), Bound: d.bound.Address,
			Plane: d.want.Plane, Away: d.missing != nil, Role: paths.Role(d.want.Role), Connections: d.want.Connections}
		ip := paths.IP(a.Bound)
		d.findNIC(s, ip)
		a.NIC, a.Subnet = d.lastSeenOn.Card, d.lastSeenOn.Prefix
		if a.NIC != "" && t.OverIP(a.Kind) {
			nic.Describe(&a)
		}
		if d.want.homeless { // until a View knows better
			a.Shared, a.Subnet, a.WeakARP = true, netip.Prefix{}, false
		}
		// A wildcard listens on everything. Loopback, and a NIC's IPv6 address beside its IPv4 one, add no redundancy.
		redundant := wildcard && d.want.implied && (ip.IsLoopback() || ip.Is6() && t.listensOnIPv4(s, d.requested.Name))
		if a.Secondary = d.want.spare || redundant; redundant && !ip.IsLoopback() {
			a.Role = paths.Role(s.settingsFor(d.want.Binding, d.lastSeenOn).Role)
		}
		list = append(list, a)
	}
	for i, d := range t.devices {
		if !d.explicit && d.want.port == nil && d.missing == nil && !d.want.optional() {
			list = appendIPv6Source(list, list[i], s)
		}
	}
	return list
}

// findNIC records which NIC has the device's address. While none has, the previous answer stands.
func (d *device) findNIC(s *selection, ip netip.Addr) {
	name, found := cmp.Or(ip.Zone(), d.want.Name), false
	for _, h := range s.holders[ip.WithZone("")] {
		if !ip.IsLoopback() && (h.Card == name || !found && ip.Zone() == "") {
			d.lastSeenOn, found = h, true
		}
	}
}

func (t *Tracker) listensOnIPv4(s *selection, name string) bool {
	return slices.ContainsFunc(t.devices, func(d *device) bool {
		ip := paths.IP(d.bound.Address)
		return d.missing == nil && ip.Is4() && !ip.IsLoopback() && s.has(name, ip)
	})
}

// appendIPv6Source adds a dial-only IPv6 address for a NIC that listens on IPv4 only, so that it can reach peers that have only IPv6.
func appendIPv6Source(list []paths.Address, a paths.Address, s *selection) []paths.Address {
	host := s.host
	i := slices.IndexFunc(host.Addresses, func(l rail.LocalAddress) bool {
		return l.Card == a.NIC && l.Prefix.Addr().Is6() && l.Prefix.Addr().IsGlobalUnicast() &&
			!slices.ContainsFunc(s.named, func(b rail.Binding) bool { return b.Excludes(l.Card, l.Prefix.Addr()) })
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
