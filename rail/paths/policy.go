package paths

import "slices"

// Role is rail.Role, with the same values.
type Role uint8

// The roles, from the least to the most restrictive.
const (
	Active Role = iota
	Standby
	ContactOnly
)

// Policy is what the two hosts allow on a path. Given the same reports, both compute the same Role, Drained, Forbidden and Connections.
type Policy struct {
	Role Role
	// Drained means that the path depends on a drained NIC, and Forced that this host forced that drain.
	Drained, Forced bool
	// Forbidden means that an end is routed over a NIC that must carry no data, and ForbiddenHere that this end is.
	Forbidden, ForbiddenHere bool
	Connections              int
	// RDMA means that the path joins RDMA ports, so that a handshake does not show that it works.
	RDMA bool
}

// Carries reports whether the path may carry data at all.
func (p Policy) Carries() bool { return p.Role != ContactOnly && !p.Forbidden }

// Policy returns the policy of a path. It follows the NICs that packets use, which are not always those of the addresses.
func (t *Topology) Policy(p Path) Policy {
	l, r := t.sides(p)
	drained := func(a Address) bool { return a.Drained }
	return Policy{
		Role: max(l.role(), r.role()), Drained: l.dependsOn(r, drained) || r.dependsOn(l, drained),
		Forced:    l.dependsOn(r, func(a Address) bool { return a.Forced }),
		Forbidden: l.forbidden() || r.forbidden(), ForbiddenHere: l.forbidden(), Connections: max(1, l.Connections, r.Connections),
		RDMA: l.IsRDMA(),
	}
}

func (s side) forbidden() bool { return !s.pinned && s.route.Forbidden }

func (s side) role() Role {
	if egress, _ := s.roleOf(s.route.Egress); !s.pinned && !s.IsRDMA() && egress == Standby {
		return max(s.Role, Standby)
	}
	return s.Role
}

// roleOf returns the least restrictive role of the addresses on a NIC, and whether it has any.
func (h *Host) roleOf(nic string) (role Role, named bool) {
	for i := range h.Addresses {
		if a := &h.Addresses[i]; nic != "" && a.NIC == nic && (!named || a.Role < role) {
			role, named = a.Role, true
		}
	}
	return role, named
}

// UnnamedEgress returns the NICs that the local end of a path may send on and that have none of this node's addresses, unless all of
// them may carry its own.
func (t *Topology) UnnamedEgress(p Path) []string {
	route := t.Local.Routes[p.Pair]
	if l, _ := t.ends(p.Pair); route.Allowed || p.PinLocal || l.IsRDMA() {
		return nil
	}
	return slices.DeleteFunc(route.Exits(), func(nic string) bool {
		_, named := t.Local.roleOf(nic)
		return named
	})
}

// Confinable reports whether this host's data can be kept to its own NICs: one of them has a route to the peer, or all are down and may
// have one later. Otherwise the addresses are evidently meant to be routed over other interfaces, such as a tunnel.
func (t *Topology) Confinable() bool {
	allDown := true
	for _, l := range t.Local.Addresses {
		if l.Role == ContactOnly || l.NIC == "" {
			continue
		}
		allDown = allDown && (l.Down || l.Away)
		for _, r := range t.Remote.Addresses {
			role, named := t.Local.roleOf(t.Local.Routes[Pair{l.Bound, r.Address}].Egress)
			if named && !l.IsRDMA() && role != ContactOnly && r.Role != ContactOnly && !r.Secondary {
				return true
			}
		}
	}
	return allDown
}

// Forbid marks the local routes over contact-only NICs and, if confined, over NICs that neither have nor may carry one of this
// node's addresses.
func (t *Topology) Forbid(confined bool) {
	for _, l := range t.Local.Addresses {
		if l.IsRDMA() {
			continue
		}
		found := false
		for _, r := range t.Remote.Addresses {
			pair := Pair{l.Bound, r.Address}
			route := t.Local.Routes[pair]
			role, named := t.Local.roleOf(route.Egress)
			hostName := r.Secondary && !IP(r.Address).IsValid() // it is listed last, and may resolve to any of the others
			unnamed := !named && route.Egress != "" && !route.Allowed
			if route.Forbidden || role == ContactOnly || confined && unnamed || found && hostName {
				// Behind a NAT the route is known only from the first handshake, which waits for the next survey before it allows data.
				route.Forbidden, found = !r.Translated || r.Source.IsValid(), true
				t.Local.Routes[pair] = route
			}
		}
	}
}

// Restricts reports whether the host has a setting that its peer must know before it uses a rail.
func (h *Host) Restricts(peer []Address) bool {
	return h.HasDrains() || slices.ContainsFunc(h.Addresses, func(a Address) bool {
		return a.Role != Active || a.Connections > 1 ||
			slices.ContainsFunc(peer, func(to Address) bool { return h.Routes[Pair{a.Bound, to.Address}].Forbidden })
	})
}

func (c *candidate) forbidden() bool {
	return !c.PinLocal && c.ends[0].route.Forbidden || !c.PinRemote && c.ends[1].route.Forbidden
}

func (c *candidate) drained() bool { return c.ends[0].Drained || c.ends[1].Drained }

// forData reports whether a path may have a rail. One whose route has only moved to a forbidden NIC keeps it, to show the fault.
func (c *candidate) forData() bool {
	return c.ends[0].Role != ContactOnly && c.ends[1].Role != ContactOnly && (!c.forbidden() || c.rail != nil || c.near && c.down())
}

// roleRank pairs like with like, since an active NIC that is paired with a standby one would be idle.
func (c *candidate) roleRank() Role {
	if c.ends[0].Role != c.ends[1].Role {
		return ContactOnly + 1
	}
	return c.ends[0].Role
}
