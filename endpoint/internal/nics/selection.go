package nics

import (
	"net/netip"
	"slices"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
)

// This file decides which addresses of a host the node listens at, and which NICs may carry each. It does no I/O.

const (
	// maxSpares bounds the addresses that the node adds by itself to the main ones. Each costs a route lookup for each address of a peer.
	maxSpares = 8
	// maxHostAddresses is the number of addresses above which an interface such as a dummy is taken to hold service addresses, which
	// all hosts of a cluster have, and not this host's own.
	maxHostAddresses = 4
)

// want is an address that the node should listen at.
type want struct {
	rail.Binding
	// explicit means that the configuration names the address itself, and implied that only a wildcard or the default covers it.
	explicit, implied bool
	// spare addresses need no rail of their own. tentative ones need one only where a NIC without an address leads to the peer.
	spare, tentative bool
	// incidental means that only a wildcard, subnet or pattern covers the address, and that it is no NIC's main one.
	incidental bool
	// port is set for the address of an RDMA port.
	port *port
	sharing
}

// sharing describes an address that is not simply that of one NIC. The zero value is an ordinary address.
type sharing struct {
	// carriers are the NICs that the configuration selects for the address, each with its own settings.
	carriers []rail.Binding
	// homeless means that no single NIC owns the address: several have it, or an interface such as lo does.
	homeless bool
	// anyNIC means that it may also use NICs that are not among its carriers.
	anyNIC bool
}

// selection is the result of applying the configuration to a host. It is not modified once it is complete.
type selection struct {
	named []rail.Binding
	host  rail.Host
	wants []*want
	// holders are the interfaces that have each address.
	holders map[netip.Addr][]rail.LocalAddress
	cards   map[string]*rail.Device
	// numbered has the NICs that have an address, or have had one since the node started.
	numbered map[string]bool
}

// selectAddresses applies the configured bindings to a host. The addresses in kept are also wanted, for as long as the host has them.
// numbered is that of the previous selection.
func selectAddresses(named []rail.Binding, host rail.Host, kept []rail.Binding, numbered map[string]bool) *selection {
	s := &selection{named: named, host: host, cards: make(map[string]*rail.Device, len(host.Cards)),
		holders: make(map[netip.Addr][]rail.LocalAddress, len(host.Addresses)), numbered: make(map[string]bool)}
	for i, d := range host.Cards {
		if s.cards[d.Name] = &host.Cards[i]; len(d.Addresses) > 0 || numbered[d.Name] {
			s.numbered[d.Name] = true
		}
	}
	for _, a := range host.Addresses {
		ip := a.Prefix.Addr().Unmap()
		s.holders[ip] = append(s.holders[ip], a)
	}
	for _, b := range rail.Choose(named, host) {
		s.add(b)
	}
	s.addSpares()
	s.addFirstAddresses()
	s.lendAddresses()
	for _, b := range kept {
		if b.Kind == rail.KindTCP && s.find(b) == nil && len(s.holders[paths.IP(b.Address)]) > 0 {
			s.add(b).spare = true
		}
	}
	// The first address names the node, and loopback would not do for other hosts.
	if i := slices.IndexFunc(s.wants, func(w *want) bool { return w.implied && w.ip().IsLoopback() }); i == 0 {
		s.wants = append(s.wants[1:], s.wants[0])
	}
	return s
}

func (w *want) ip() netip.Addr { return paths.IP(w.Address) }

// optional reports whether the loss of the address deserves no warning.
func (w *want) optional() bool { return w.spare || w.tentative }

func (s *selection) bindings() (list []rail.Binding) {
	for _, w := range s.wants {
		list = append(list, w.Binding)
	}
	return list
}

// find returns what is wanted at a binding's address. Several rails with ephemeral ports may differ only in their settings.
func (s *selection) find(b rail.Binding) *want {
	if i := slices.IndexFunc(s.wants, func(w *want) bool { return w.Binding == b }); i >= 0 {
		return s.wants[i]
	}
	if i := slices.IndexFunc(s.wants, func(w *want) bool { return sameBinding(w.Binding, b) }); i >= 0 {
		return s.wants[i]
	}
	return nil
}

// wildcard returns the configuration's wildcard. A node without bindings behaves like one with an ephemeral port.
func (s *selection) wildcard() (rail.Binding, bool) {
	if i := slices.IndexFunc(s.named, rail.Binding.Wildcard); i >= 0 {
		return s.named[i], true
	}
	return rail.TCP(":0"), len(s.named) == 0
}

// selector returns the binding that selects a NIC by its name, by a pattern, or by the subnet of one of its addresses.
func (s *selection) selector(nic string, ip netip.Addr) (rail.Binding, bool) {
	for _, group := range []bool{false, true} {
		for _, b := range s.named {
			if b.Group() == group && !b.Wildcard() && b.Covers(nic, ip) {
				return b, true
			}
		}
	}
	return rail.Binding{}, false
}

func (s *selection) portless(nic string) bool { return s.cards[nic] != nil && s.cards[nic].Portless }

// unnumbered reports whether the host has a NIC of that name without an address of its own.
func (s *selection) unnumbered(nic string) bool {
	d := s.cards[nic]
	return d != nil && len(d.Addresses) == 0 && !d.Portless
}

// add wants an address. If it is already wanted for another NIC, that listener serves both.
func (s *selection) add(b rail.Binding) *want {
	w := &want{Binding: b, explicit: slices.ContainsFunc(s.named, func(n rail.Binding) bool { return n == b })}
	ip, port := w.ip(), paths.PortOf(b.Address)
	selector, selected := s.selector(b.Name, ip)
	w.implied = !w.explicit && !selected
	if holders := s.holders[ip]; b.Kind == rail.KindTCP && !ip.IsLoopback() && len(holders) > 0 {
		w.anyNIC = slices.ContainsFunc(holders, func(h rail.LocalAddress) bool { return s.portless(h.Card) })
		w.incidental = w.anyNIC && !w.explicit && (!selected || selector.Group())
		w.homeless = w.anyNIC || slices.ContainsFunc(holders, func(h rail.LocalAddress) bool { return h.Card != holders[0].Card })
		for _, h := range holders {
			if w.homeless && !s.portless(h.Card) && (w.explicit || h.Card == b.Name) {
				w.addCarrier(b.At(h.Card, ip), false)
			}
		}
	}
	for _, old := range s.wants {
		samePort := port == paths.PortOf(old.Address)
		sameAddress := ip.IsValid() && old.ip() == ip && old.Kind == b.Kind
		if sameAddress && (!old.explicit || !w.explicit) && (samePort && port != 0 || w.homeless && port == 0) {
			old.explicit, old.implied = old.explicit || w.explicit, old.implied && w.implied
			old.incidental = old.incidental && w.incidental
			for _, c := range w.carriers {
				old.addCarrier(c, selected && !w.explicit)
			}
			return old
		}
	}
	s.wants = append(s.wants, w)
	return w
}

// addCarrier adds a NIC. If it is a carrier already, its settings are replaced only if override is set.
func (w *want) addCarrier(c rail.Binding, override bool) {
	switch i := slices.IndexFunc(w.carriers, func(have rail.Binding) bool { return have.Name == c.Name }); {
	case i < 0:
		w.carriers = append(w.carriers, c)
	case override:
		w.carriers[i] = c
	}
}

// addSpares adds what a wildcard needs besides the main address of each usable NIC, to reach every peer that a plain socket would: the
// host's address on lo, an address in each further subnet of a NIC, and those of tunnels.
func (s *selection) addSpares() {
	all, ok := s.wildcard()
	if !ok {
		return
	}
	hasMain := slices.ContainsFunc(s.wants, func(w *want) bool { return !w.ip().IsLoopback() })
	limit := len(s.wants) + maxSpares
	add := func(a rail.LocalAddress, spare bool) {
		ip := a.Prefix.Addr()
		served := slices.ContainsFunc(s.wants, func(w *want) bool {
			return w.ip() == ip || a.Prefix.Contains(w.ip()) && s.has(a.Card, w.ip())
		})
		if !served && len(s.wants) < limit && all.Covers(a.Card, ip) {
			w := s.add(s.settingsFor(all, a))
			w.implied, w.spare, w.tentative = true, spare, w.anyNIC
		}
	}
	for i, a := range s.hostAddresses() {
		add(a, i > 0)
	}
	for _, d := range s.host.Cards {
		lastResort := !hasMain && !nic.IsGuestBridge(d.Name) // a bridge over a tunnel may be a host's only way out
		tunnel := !d.Usable && !d.Portless && (d.Kind != "bridge" || lastResort) && d.Up && len(s.named) > 0
		for i, p := range d.Addresses {
			// Without a wildcard, a NIC that has IPv4 only dials from IPv6; see appendIPv6Source.
			if inFamily := len(s.named) > 0 || p.Addr().Is4() == d.Addresses[0].Addr().Is4(); d.Usable && inFamily && !p.IsSingleIP() {
				add(rail.LocalAddress{Card: d.Name, Prefix: p}, true)
			} else if tunnel && i == 0 {
				add(rail.LocalAddress{Card: d.Name, Prefix: p}, hasMain)
			}
		}
	}
}

// addFirstAddresses adds the address that the kernel lists first for each NIC that is named with a port. A more stable one may be the NIC's
// main address, but rail.Card promises this one, and peers may be configured with it.
func (s *selection) addFirstAddresses() {
	for _, b := range s.named {
		d := s.cards[b.Name]
		if !b.Follows() || b.Group() || d == nil || len(d.Addresses) == 0 {
			continue
		}
		i := slices.IndexFunc(s.host.Addresses, func(a rail.LocalAddress) bool {
			return a.Card == d.Name && slices.Contains(d.Addresses, a.Prefix) && a.Prefix.Addr().Is4() == d.Addresses[0].Addr().Is4()
		})
		if i < 0 {
			continue
		}
		first := b.At(d.Name, s.host.Addresses[i].Prefix.Addr())
		served := slices.ContainsFunc(s.wants, func(w *want) bool { return w.Address == first.Address })
		if first.Advertise = ""; !served && paths.PortOf(first.Address) != 0 {
			s.add(first).spare = true
		}
	}
}

func (s *selection) has(nic string, ip netip.Addr) bool {
	return slices.ContainsFunc(s.holders[ip], func(h rail.LocalAddress) bool { return h.Card == nic })
}

// settingsFor returns the binding for an address that only the wildcard covers. If its NIC has a main address, that one's role, plane
// and other settings apply, so that a second address cannot put data on a NIC that is to carry none.
func (s *selection) settingsFor(wildcard rail.Binding, a rail.LocalAddress) rail.Binding {
	b := wildcard.At(a.Card, a.Prefix.Addr())
	if main := s.mainOf(a.Card); main != nil && !s.portless(a.Card) {
		b.Role, b.Plane, b.Connections, b.Fabric = main.Role, main.Plane, main.Connections, main.Fabric
	}
	return b
}

// mainOf returns the wanted address that comes first on a NIC, or nil. The order of the wants is that of the bindings, and would let a
// wildcard's IPv6 address precede an IPv4 one that is named later.
func (s *selection) mainOf(nic string) *want {
	if d := s.cards[nic]; d != nil {
		for _, p := range d.Addresses {
			if i := slices.IndexFunc(s.wants, func(w *want) bool { return !w.spare && w.port == nil && w.ip() == p.Addr() }); i >= 0 {
				return s.wants[i]
			}
		}
	}
	return nil
}

// hostAddresses returns the addresses that belong to the host as a whole, those on lo first.
func (s *selection) hostAddresses() (list []rail.LocalAddress) {
	for _, onLo := range []bool{true, false} {
		for _, d := range s.host.Cards {
			if !d.Portless || (d.Name == "lo") != onLo || !onLo && len(d.Addresses) > maxHostAddresses {
				continue
			}
			for _, p := range d.Addresses[:min(len(d.Addresses), maxHostAddresses)] {
				if onLo || p.IsSingleIP() { // one with a subnet awaits guests
					list = append(list, rail.LocalAddress{Card: d.Name, Prefix: p})
				}
			}
		}
	}
	return list
}

// lendAddresses makes each selected NIC without an address a carrier of one that the host has.
func (s *selection) lendAddresses() {
	for _, d := range s.host.Cards {
		b, selected := s.selector(d.Name, netip.Addr{})
		if !selected || !s.unnumbered(d.Name) || b.Role == rail.ContactOnly {
			continue
		}
		for _, w := range s.lenders(b) {
			w.addCarrier(b.At(d.Name, w.ip()), true)
			if w.homeless && b.Role == rail.Active && !w.implied && !s.numbered[d.Name] { // not a NIC that has lost its address
				w.anyNIC = false // the configuration lists the NICs for this address
			}
		}
	}
}

// lenders returns the addresses that a NIC without one may use: the selected ones on interfaces such as lo, or else the host's first
// such address, or else the first address that is selected.
func (s *selection) lenders(borrower rail.Binding) (list []*want) {
	for _, w := range s.wants {
		if !w.spare && w.homeless && slices.ContainsFunc(s.holders[w.ip()], func(h rail.LocalAddress) bool { return s.portless(h.Card) }) {
			list = append(list, w)
		}
	}
	if len(list) > 0 {
		return list
	}
	if own := s.hostAddresses(); len(own) > 0 {
		w := s.add(borrower.At(own[0].Card, own[0].Prefix.Addr()))
		w.implied, w.tentative, w.anyNIC, w.Role, w.Plane = false, true, false, rail.Active, ""
		return []*want{w}
	}
	if i := slices.IndexFunc(s.wants, func(w *want) bool { return w.Kind == rail.KindTCP && paths.Routed(w.Address) }); i >= 0 {
		return s.wants[i : i+1]
	}
	return nil
}

// barred reports whether the configuration keeps data off a NIC at which the node does not listen: it is excluded, or it is contact-only
// and has no address of its own. A NIC that is not merely covered by the wildcard overrides the wildcard's exclusions.
func (s *selection) barred(nic string) bool {
	ips := []netip.Addr{{}}
	if d := s.cards[nic]; d != nil && len(d.Addresses) > 0 {
		ips = ips[:0]
		for _, p := range d.Addresses {
			ips = append(ips, p.Addr())
		}
	}
	if b, selected := s.selector(nic, ips[0]); selected {
		return b.Role == rail.ContactOnly
	}
	return slices.ContainsFunc(s.named, func(b rail.Binding) bool {
		return b.Exclude != "" && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return !b.Excludes(nic, ip) })
	}) && !slices.ContainsFunc(s.wants, func(w *want) bool { return w.port == nil && s.has(nic, w.ip()) })
}

// absent returns the bindings that select NICs by name, pattern or subnet, and that have no effect on this host yet. A NIC that
// borrows another's address has an effect if it has a route. Without one it is probably waiting for DHCP.
func (s *selection) absent(hasRoute func(nic string) bool) (list []rail.Binding) {
	for _, b := range s.named {
		if b.Wildcard() || !b.Follows() && !b.Group() {
			continue
		}
		carries := func(w *want) bool {
			return slices.ContainsFunc(w.carriers, func(c rail.Binding) bool {
				return b.Covers(c.Name, netip.Addr{}) && (w.homeless || hasRoute(c.Name))
			})
		}
		forbids := b.Role == rail.ContactOnly &&
			slices.ContainsFunc(s.host.Cards, func(d rail.Device) bool { return b.Covers(d.Name, netip.Addr{}) })
		if !forbids && !slices.ContainsFunc(s.wants, carries) && len(rail.Choose([]rail.Binding{b}, s.host)) == 0 {
			list = append(list, b)
		}
	}
	return list
}
