package paths

import (
	"cmp"
	"slices"
)

// Use is the physical NICs that one end of a path depends on.
type Use struct {
	// Egress and Ingress are those that it sends and receives on. A list has several if it may be any of them.
	Egress, Ingress []string
	// Needed are those whose loss may interrupt the path, and Unknown those that are virtual and may run over any other.
	Needed, Unknown []string
}

// NICs returns every NIC that this end may use.
func (u Use) NICs() []string { return sorted(slices.Concat(u.Egress, u.Ingress)) }

// overlaps reports whether two ends on one host may share a NIC.
func (u Use) overlaps(v Use) bool {
	shared := func(nic string) bool { return slices.Contains(v.Egress, nic) || slices.Contains(v.Ingress, nic) }
	return len(u.Unknown)+len(v.Unknown) > 0 || slices.ContainsFunc(u.Egress, shared) || slices.ContainsFunc(u.Ingress, shared)
}

func sorted(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// side is one end of a path with its host.
type side struct {
	*Host
	Address
	route  Route
	pinned bool
}

func (t *Topology) sides(p Path) (local, remote side) {
	l, r := t.ends(p.Pair)
	return side{&t.Local, l, t.Local.Routes[p.Pair], p.PinLocal}, side{&t.Remote, r, t.Remote.Routes[Pair{r.Bound, l.Address}], p.PinRemote}
}

// Uses returns the NICs that a path uses at each end.
func (t *Topology) Uses(p Path) (local, remote Use) {
	l, r := t.sides(p)
	return l.use(r), r.use(l)
}

// carriers returns the interfaces that this end's data may leave and arrive on. RDMA packets keep to their port, whatever the routes say.
func (s side) carriers(peer side) (out, in []string) {
	if s.IsRDMA() {
		return []string{s.Interface()}, []string{s.Interface()}
	}
	return s.egress(), s.ingress(peer)
}

func (s side) use(peer side) Use {
	out, in := s.carriers(peer)
	u := Use{Egress: s.ports(out), Ingress: s.ports(in)}
	for _, name := range slices.Concat(out, in) {
		link := s.linkOf(name)
		u.Needed, u.Unknown = append(u.Needed, link.Needed...), append(u.Unknown, link.Unknown...)
	}
	u.Needed, u.Unknown = sorted(u.Needed), sorted(u.Unknown)
	return u
}

// ports returns the physical NICs under some interfaces.
func (h *Host) ports(interfaces []string) (list []string) {
	for _, name := range interfaces {
		list = append(list, h.linkOf(name).Ports...)
	}
	return sorted(list)
}

// NICs returns the host's physical NICs that serve a main address and may carry data.
func (h *Host) NICs() []string { return h.ports(h.dataInterfaces()) }

func (h *Host) dataInterfaces() []string {
	return h.interfacesOf(func(a Address) bool { return !a.optional() && a.Role != ContactOnly })
}

func (h *Host) interfacesOf(keep func(Address) bool) (list []string) {
	for _, a := range h.Addresses {
		if keep(a) {
			list = append(list, a.Interface())
		}
	}
	return sorted(list)
}

// egress returns the interfaces that this end may send on.
func (s side) egress() []string {
	switch {
	case !s.pinned && s.route.Hops != "":
		return s.route.Exits()
	case !s.pinned && s.route.Multipath:
		return sorted(append(s.dataInterfaces(), s.Interface()))
	case s.pinned || s.route.Egress == "":
		return []string{s.Interface()}
	}
	return []string{s.route.Egress}
}

// ingress returns the interfaces that this end may receive on. A tunnel also receives wherever the addresses under it do.
func (s side) ingress(sender side) []string {
	list := s.arrival(sender)
	link, stacked := s.Links[s.NIC]
	if !stacked || link.Routed || slices.Contains(link.Ports, s.NIC) {
		return list
	}
	for _, a := range s.Addresses {
		if a.NIC == s.NIC || !slices.ContainsFunc(s.ports([]string{a.NIC}), func(p string) bool { return slices.Contains(link.Ports, p) }) {
			continue
		}
		for _, from := range sender.Addresses {
			if r := sender.Routes[Pair{from.Bound, a.Address}]; r.NextHop != "" && r.Egress == from.NIC {
				list = append(list, side{Host: s.Host, Address: a}.arrival(side{route: r})...)
			}
		}
	}
	return sorted(list)
}

// arrival is not always the address's own interface: by default Linux answers ARP for all its addresses on every NIC. An address on an
// interface such as lo is taken to receive where it sends.
func (s side) arrival(sender side) []string {
	hop := sender.route.NextHop
	if sender.pinned {
		hop = sender.route.PinnedNextHop
	}
	if s.pinned || hop != "" && hop == s.MAC {
		return []string{s.Interface()}
	}
	if seen := s.interfacesOf(func(a Address) bool { return hop != "" && a.MAC == hop }); len(seen) > 0 {
		return seen
	}
	if s.Links[s.NIC].Routed {
		return s.egress()
	}
	return sorted(append(s.rivals(s.Address), s.Interface()))
}

// rivals returns the interfaces on other NICs in the subnet of a that answer ARP for it.
func (h *Host) rivals(a Address) []string {
	return h.interfacesOf(func(b Address) bool {
		return b.WeakARP && !b.Away && b.link() != a.link() && IP(a.Bound).Is4() && b.Subnet.Contains(IP(a.Bound)) && !h.Links[b.NIC].Routed
	})
}

// Risk is what the loss of one NIC of a host does to a set of paths.
type Risk struct {
	// Critical are the NICs that every path needs.
	Critical []string
	// Unknown are the interfaces with an unknown lower layer that the paths use.
	Unknown []string
	// Survived means that some path remains whichever NIC is lost, and whatever lies under the unknown interfaces.
	Survived bool
}

// Risks returns the risk at each host.
func (t *Topology) Risks(list []Path) (local, remote Risk) {
	var here, there []Use
	for _, p := range list {
		l, r := t.Uses(p)
		here, there = append(here, l), append(there, r)
	}
	return riskOf(here), riskOf(there)
}

func riskOf(uses []Use) (r Risk) {
	var known []Use
	for _, u := range uses {
		if r.Unknown = append(r.Unknown, u.Unknown...); len(u.Unknown) == 0 {
			known = append(known, u)
		}
	}
	return Risk{Critical: neededByAll(uses), Unknown: sorted(r.Unknown), Survived: len(known) > 0 && len(neededByAll(known)) == 0}
}

func neededByAll(uses []Use) []string {
	if len(uses) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(uses[0].Needed), func(nic string) bool {
		return slices.ContainsFunc(uses, func(u Use) bool { return !slices.Contains(u.Needed, nic) })
	})
}

// searchLimit bounds the steps of Independent. If it is reached, the result is too low rather than too high.
const searchLimit = 4096

// Independent returns the size of the largest subset of paths in which no two may share a NIC, at either end or in either direction.
// Paths that survive the loss of any NIC only thanks to a bond count as two.
func (t *Topology) Independent(list []Path) int {
	type ends struct {
		local, remote Use
		nics          int
	}
	var all []ends
	bonded := false
	for _, p := range list {
		l, r := t.Uses(p)
		e := ends{l, r, len(l.NICs()) + len(r.NICs())}
		all, bonded = append(all, e), bonded || len(l.Needed)+len(r.Needed) < e.nics
	}
	slices.SortStableFunc(all, func(a, b ends) int {
		return cmp.Or(cmp.Compare(len(a.local.Unknown)+len(a.remote.Unknown), len(b.local.Unknown)+len(b.remote.Unknown)),
			cmp.Compare(a.nics, b.nics))
	})
	best, steps := 0, 0
	var search func(size int, rest []ends)
	search = func(size int, rest []ends) {
		best = max(best, size)
		for i, a := range rest {
			if steps++; steps > searchLimit || size+len(rest)-i <= best {
				return
			}
			search(size+1, slices.DeleteFunc(slices.Clone(rest[i+1:]), func(b ends) bool {
				return a.local.overlaps(b.local) || a.remote.overlaps(b.remote)
			}))
		}
	}
	search(0, all)
	if best == 1 && bonded {
		if local, remote := t.Risks(list); local.Survived && remote.Survived {
			return 2
		}
	}
	return best
}
