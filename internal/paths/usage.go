package paths

import (
	"cmp"
	"slices"
)

// Use is the NICs that one end of a path sends and receives on. A list has several if it may be any of them.
type Use struct{ Egress, Ingress []string }

// NICs returns every NIC that this end depends on.
func (u Use) NICs() []string { return sorted(slices.Concat(u.Egress, u.Ingress)) }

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
	return Use{l.egress(), l.ingress(r)}, Use{r.egress(), r.ingress(l)}
}

// NICs returns the host's NICs that have a main address and may carry data.
func (h *Host) NICs() []string {
	return h.links(func(a Address) bool { return !a.Secondary && a.Role != ContactOnly })
}

func (h *Host) links(keep func(Address) bool) (list []string) {
	for _, a := range h.Addresses {
		if keep(a) {
			list = append(list, a.link())
		}
	}
	return sorted(list)
}

func (s side) egress() []string {
	switch {
	case !s.pinned && s.route.Multipath:
		return s.NICs()
	case s.pinned || s.route.Egress == "":
		return []string{s.link()}
	}
	if known := s.links(func(a Address) bool { return a.NIC == s.route.Egress }); len(known) > 0 {
		return known
	}
	return []string{s.route.Egress}
}

// ingress is not always the address's own NIC: by default Linux answers ARP for all its addresses on every NIC.
func (s side) ingress(sender side) []string {
	hop := sender.route.NextHop
	if sender.pinned {
		hop = sender.route.PinnedNextHop
	}
	if s.pinned || hop != "" && hop == s.MAC {
		return []string{s.link()}
	}
	if seen := s.links(func(a Address) bool { return hop != "" && a.MAC == hop }); len(seen) > 0 {
		return seen
	}
	return sorted(append(s.rivals(s.Address), s.link()))
}

// rivals returns the other NICs in the subnet of a that answer ARP for it.
func (h *Host) rivals(a Address) []string {
	return h.links(func(b Address) bool {
		return b.WeakARP && !b.Away && b.link() != a.link() && IP(a.Bound).Is4() && b.Subnet.Contains(IP(a.Bound))
	})
}

// searchLimit bounds the steps of Independent. If it is reached, the result is too low rather than too high.
const searchLimit = 4096

// Independent returns the size of the largest subset of paths in which no two share a NIC, at either end or in either direction.
func (t *Topology) Independent(list []Path) int {
	type nics struct{ local, remote []string }
	var all []nics
	for _, p := range list {
		l, r := t.Uses(p)
		all = append(all, nics{l.NICs(), r.NICs()})
	}
	slices.SortStableFunc(all, func(a, b nics) int { return cmp.Compare(len(a.local)+len(a.remote), len(b.local)+len(b.remote)) })
	overlap := func(a, b []string) bool {
		return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
	}
	best, steps := 0, 0
	var search func(size int, rest []nics)
	search = func(size int, rest []nics) {
		best = max(best, size)
		for i, a := range rest {
			if steps++; steps > searchLimit || size+len(rest)-i <= best {
				return
			}
			search(size+1, slices.DeleteFunc(slices.Clone(rest[i+1:]), func(b nics) bool {
				return overlap(a.local, b.local) || overlap(a.remote, b.remote)
			}))
		}
	}
	search(0, all)
	return best
}
