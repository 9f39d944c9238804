package paths

import (
	"cmp"
	"maps"
	"slices"
)

// Link says which physical NICs, its ports, an interface uses on the way to one peer. An interface without a Link is a port itself.
type Link struct {
	// Ports may carry the interface's traffic, and Needed are those whose loss interrupts it. A bond needs none of its members.
	Ports, Needed []string
	// Unknown are the ports that are virtual interfaces with an unknown lower layer, such as a TUN device. They may use any NIC.
	Unknown []string
	// Routed marks an interface that only holds addresses, such as lo. Its ports are those of the routes to the peer.
	Routed bool
	// Drained means that the interface, or one under it, is out of service.
	Drained bool

	// The remaining fields are not reported to peers.

	// Forced is Address.Forced.
	Forced bool
	// Lower are the interfaces under this one that its traffic passes, and Idle the members of a bond that it does not pass now.
	Lower, Idle []string
	// Base is the lowest interface that all of the traffic passes.
	Base string
}

// Port returns the Link of a physical NIC.
func Port(name string) Link { return Link{Ports: []string{name}, Needed: []string{name}, Base: name} }

func (l Link) equal(m Link) bool {
	return slices.Equal(l.Ports, m.Ports) && slices.Equal(l.Needed, m.Needed) && slices.Equal(l.Unknown, m.Unknown) &&
		slices.Equal(l.Lower, m.Lower) && l.Routed == m.Routed && l.Drained == m.Drained && l.Forced == m.Forced
}

// SameLinks reports whether two hosts have the same Links.
func (h *Host) SameLinks(other *Host) bool { return maps.EqualFunc(h.Links, other.Links, Link.equal) }

// Interface returns the name of the interface that has the address, or the address if that is unknown.
func (a *Address) Interface() string { return cmp.Or(a.NIC, a.Bound, a.Address) }

// linkOf returns the Link of an interface.
func (h *Host) linkOf(name string) Link {
	if link, known := h.Links[name]; known {
		return link
	}
	return Port(name)
}

// Interfaces returns the interfaces that have an address or a route to the peer.
func (h *Host) Interfaces() (list []string) {
	for _, a := range h.Addresses {
		list = append(list, a.NIC)
	}
	for _, r := range h.Routes {
		list = append(list, r.Exits()...)
	}
	return slices.DeleteFunc(sorted(list), func(name string) bool { return name == "" })
}

// SetLinks stores the links of the host's interfaces. One with an unknown lower layer is taken to pass all the known ones.
func (h *Host) SetLinks(links map[string]Link) {
	if len(links) == 0 {
		return
	}
	h.Links, h.Addresses = links, slices.Clone(h.Addresses)
	var known []string
	for _, name := range h.Interfaces() {
		if link := h.linkOf(name); len(link.Unknown) == 0 && !link.Routed {
			known = append(append(known, name), link.Lower...)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(links)) {
		if link := links[name]; len(link.Unknown) > 0 {
			link.Lower = sorted(slices.Concat(link.Lower, known))
			links[name] = link
		}
	}
	for i, a := range h.Addresses {
		if link, stacked := links[a.NIC]; stacked && !link.Routed && link.Base != a.NIC {
			h.Addresses[i].Parent = link.Base
		}
	}
}

// MarkDrained marks the links and addresses that depend on a drained interface. drains says of each whether its drain was forced.
func (h *Host) MarkDrained(drains map[string]bool) {
	if len(drains) == 0 {
		return
	}
	links := make(map[string]Link)
	maps.Copy(links, h.Links)
	for _, name := range h.Interfaces() {
		link := h.linkOf(name)
		for _, part := range append([]string{name}, link.Lower...) {
			forced, drained := drains[part]
			link.Drained, link.Forced = link.Drained || drained, link.Forced || forced
		}
		if link.Drained {
			links[name] = link
		}
	}
	h.Links, h.Addresses = links, slices.Clone(h.Addresses)
	for i := range h.Addresses {
		a := &h.Addresses[i]
		if link := links[a.NIC]; !link.Routed {
			a.Drained, a.Forced = a.Drained || link.Drained, a.Forced || link.Forced
		}
	}
}

// HasDrains reports whether an address or an interface of the host is drained.
func (h *Host) HasDrains() bool {
	for _, link := range h.Links {
		if link.Drained {
			return true
		}
	}
	return slices.ContainsFunc(h.Addresses, func(a Address) bool { return a.Drained })
}

// Above returns the host's interfaces that run, or may run, over the named one.
func (h *Host) Above(name string) (list []string) {
	for upper, link := range h.Links {
		if slices.Contains(link.Lower, name) || slices.Contains(link.Idle, name) {
			list = append(list, upper)
		}
	}
	return sorted(list)
}

// DependsOn reports whether the local end of a path sends or receives on an interface that matches. Each interface is presented as its
// addresses, and as a bare Address that has only its name and its drain flags.
func (t *Topology) DependsOn(p Path, matches func(Address) bool) bool {
	l, r := t.sides(p)
	return l.dependsOn(r, matches)
}

func (s side) dependsOn(peer side, matches func(Address) bool) bool {
	own := matches(s.Address) || !s.Links[s.NIC].Routed && s.NIC != "" && s.passes(s.NIC, matches)
	if own || s.Down || s.Away { // the detour around a dead NIC is no dependency
		return own
	}
	return slices.ContainsFunc(slices.Concat(s.carriers(peer)), func(name string) bool { return s.passes(name, matches) })
}

// passes reports whether an interface, or one under it, matches.
func (h *Host) passes(name string, matches func(Address) bool) bool {
	link := h.Links[name]
	return matches(Address{NIC: name, Drained: link.Drained, Forced: link.Forced}) ||
		slices.ContainsFunc(link.Lower, func(lower string) bool { return matches(Address{NIC: lower}) }) ||
		slices.ContainsFunc(h.Addresses, func(a Address) bool { return a.NIC == name && matches(a) })
}

// ForcedInterfaces returns the local interfaces that lead to the peer and whose drain is forced.
func (t *Topology) ForcedInterfaces() (list []string) {
	if !t.Local.HasDrains() {
		return nil
	}
	for _, c := range t.dataCandidates(nil) {
		if l, r := t.sides(c.Path); (c.near || c.cost() == 0 || l.Links[l.NIC].Routed) && t.Policy(c.Path).Forced {
			out, _ := l.carriers(r)
			list = append(list, out...)
		}
	}
	return sorted(list)
}
