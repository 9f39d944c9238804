package nics

import (
	"net/netip"
	"slices"

	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/nic"
	"railyard/rail/paths"
)

// maxAlternatives bounds the carriers of one address that are asked for a route which the kernel does not prefer.
const maxAlternatives = 16

// View shows the node's addresses to one peer. The path manager needs each address to be on one NIC, and for one that several NICs
// may carry, that NIC depends on the peer:
//
//   - Normally it is the carrier that the kernel routes over.
//   - If several carriers lead straight to the peer, each gets an address of its own, with another port and sockets that are bound to
//     it. The shared address then only stands in for these. Behind a router this cannot work, since the router picks the NIC on which
//     packets arrive.
//
// A View must not be used concurrently.
type View struct {
	t *Tracker
	// split has the carriers that have had an address of their own, by the shared address. They keep it while their route is
	// missing, so that the failure of one cable does not replace the rail on the other.
	split map[string][]string
}

// NewView returns the view for a new peer.
func (t *Tracker) NewView() *View { return &View{t: t, split: make(map[string][]string)} }

// Routes fills in the NICs of the topology's local addresses, and returns their routes. It opens no listener.
func (t *Tracker) Routes(topology *paths.Topology) map[paths.Pair]paths.Route {
	(&View{t: t}).Survey(topology)
	return topology.Local.Routes
}

// Survey completes the local half of a topology whose addresses are those of a Snapshot. It may add addresses after those. The routes
// remain nil if they do not matter or cannot be read.
func (v *View) Survey(topology *paths.Topology) {
	local, s := &topology.Local, v.t.Snapshot().selection
	if !v.t.routesMatter(local.Addresses) {
		return
	}
	for _, a := range topology.Remote.Addresses {
		if v.t.destinations.add(paths.IP(a.Address)); a.Source.IsValid() {
			v.t.destinations.add(a.Source)
		}
	}
	local.Addresses = slices.Clone(local.Addresses)
	wants := make([]*want, len(local.Addresses))
	for i := range wants {
		a := local.Addresses[i]
		if wants[i] = v.t.Snapshot().wantAt(a.Bound); wants[i] != nil && !a.Away && (wants[i].homeless || len(wants[i].carriers) > 0) {
			own := v.attach(&a, wants[i], s, topology.Remote.Addresses)
			local.Addresses[i] = a
			local.Addresses = append(local.Addresses, own...)
		}
	}
	var err error
	if local.Routes, err = nic.Routes(local.Addresses, topology.Remote.Addresses); err != nil {
		v.t.cfg.Log.Warn("routes are unknown, so rails may share a NIC unnoticed", zap.Error(err))
	}
	for i, w := range wants {
		for _, to := range topology.Remote.Addresses {
			pair := paths.Pair{Local: local.Addresses[i].Bound, Remote: to.Address}
			if r, known := local.Routes[pair]; known && !local.Addresses[i].IsRDMA() {
				r.Forbidden = slices.ContainsFunc(r.Exits(), s.barred)
				foreign := func(exit string) bool { return !w.allows(exit, local.Addresses[i].Role) }
				r.Allowed = w != nil && !slices.ContainsFunc(r.Exits(), foreign)
				local.Routes[pair] = r
			}
		}
	}
}

func (h sharing) carrier(name string) (rail.Binding, bool) {
	if i := slices.IndexFunc(h.carriers, func(c rail.Binding) bool { return c.Name == name }); i >= 0 {
		return h.carriers[i], true
	}
	return rail.Binding{}, false
}

// allows reports whether an address that is reported with a role may send on a NIC.
func (h sharing) allows(name string, role paths.Role) bool {
	if c, ok := h.carrier(name); ok {
		return paths.Role(c.Role) <= role
	}
	return h.anyNIC
}

// attach puts an address on the NIC that leads to the peer, and returns the addresses that single carriers get for themselves.
func (v *View) attach(a *paths.Address, w *want, s *selection, remote []paths.Address) (own []paths.Address) {
	var alternatives []string
	for _, c := range w.carriers[:min(len(w.carriers), maxAlternatives)] {
		alternatives = append(alternatives, c.Name)
	}
	p := placeAddress(w, s, nic.Exits(w.ip(), byPreference(remote, w.ip()), alternatives))
	a.Secondary = a.Secondary || w.tentative && !p.needed
	if p.nic != "" {
		*a = w.on(*a, p.nic)
	}
	if v.split == nil || !w.homeless || w.spare || a.Address != a.Bound { // a proxy forwards only the advertised port
		return nil
	}
	for _, name := range p.split {
		if !slices.Contains(v.split[a.Bound], name) {
			v.split[a.Bound] = append(v.split[a.Bound], name)
		}
	}
	for _, name := range v.split[a.Bound] {
		b := w.on(*a, name)
		if at := v.t.carrierListener(b); at != "" {
			b.Address, b.Bound, b.Secondary, b.Tied = at, at, false, true
			own = append(own, b)
		}
	}
	a.Secondary = a.Secondary || len(own) > 0
	return own
}

// on returns the address as it is on one of the NICs that carry it. It gets no subnet, because the remedies for an address in a subnet,
// source rules and strict ARP, would break it.
func (w *want) on(a paths.Address, name string) paths.Address {
	settings, named := w.carrier(name)
	if !named {
		settings = w.Binding
	}
	a.Role, a.Plane, a.Connections = paths.Role(settings.Role), settings.Plane, settings.Connections
	a.NIC, a.Parent, a.MAC, a.Down, a.Subnet, a.Shared = name, "", "", false, netip.Prefix{}, true
	nic.Describe(&a)
	a.WeakARP = false
	return a
}

// byPreference returns the peer's IP addresses, first those that are most likely to be the partner of a local one.
func byPreference(remote []paths.Address, local netip.Addr) []paths.Address {
	list := slices.DeleteFunc(slices.Clone(remote), func(a paths.Address) bool {
		ip := paths.IP(a.Address)
		return a.Kind != rail.KindTCP || a.Away || a.Role == paths.ContactOnly || !ip.IsGlobalUnicast() || ip.Is4() != local.Is4()
	})
	slices.SortStableFunc(list, func(a, b paths.Address) int {
		return paths.CommonBits(local, paths.IP(b.Address)) - paths.CommonBits(local, paths.IP(a.Address))
	})
	return list
}

// placement is how an address reaches one peer.
type placement struct {
	// nic is the NIC that the address counts as being on, or empty if it stays where it is.
	nic string
	// split are the carriers that need an address of their own.
	split []string
	// needed means that the peer is reached over a NIC that has no other address.
	needed bool
}

// placeAddress decides on an address from the ways to a peer. It does no I/O.
func placeAddress(w *want, s *selection, exits []nic.Exit) (p placement) {
	unpreferred := false
	for _, e := range exits {
		c, named := w.carrier(e.NIC)
		if eligible := named || w.anyNIC && s.unnumbered(e.NIC); !eligible || s.barred(e.NIC) || c.Role == rail.ContactOnly {
			continue
		}
		p.needed = true
		// With several next hops, an address on lo stays there, and so depends on all of them.
		if p.nic == "" && e.Preferred && (e.Sole || !s.portless(s.holder(w))) {
			p.nic = e.NIC
		}
		if e.Direct && !e.Spare && !slices.Contains(p.split, e.NIC) {
			p.split, unpreferred = append(p.split, e.NIC), !e.Sole
		}
	}
	if len(p.split) == 1 && !unpreferred {
		p.split = nil
	}
	if !w.homeless && slices.ContainsFunc(exits, func(e nic.Exit) bool { return e.NIC == s.holder(w) }) {
		p.nic = "" // its own NIC leads to the peer too
	}
	return p
}

// holder returns the first interface that has the address, or "".
func (s *selection) holder(w *want) string {
	if holders := s.holders[w.ip()]; len(holders) > 0 {
		return holders[0].Card
	}
	return ""
}
