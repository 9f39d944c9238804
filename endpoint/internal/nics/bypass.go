package nics

import (
	"net/netip"

	"railyard/rail/nic"
	"railyard/rail/paths"
)

// bypassDeadRoutes lets new peers reach an RDMA port whose subnet the kernel routes over another NIC that has lost its carrier. They
// cannot know the port of the pinned listener, so a listener that is bound to the NIC shares the advertised port meanwhile.
//
// That listener is not kept open, because it cannot answer a process on another port of this host.
func (t *Tracker) bypassDeadRoutes() {
	s := t.Snapshot()
	for i, d := range t.devices {
		if d.want.port != nil {
			t.setBypass(d, s.Addresses[i], s.selection.hasDeadRoute(s.Addresses[i]))
		}
	}
}

func (t *Tracker) setBypass(d *device, a paths.Address, needed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if d.bypass != nil && (!needed || d.bypass.nic != a.NIC) {
		d.closeBypass()
	}
	if !needed || d.bypass != nil || t.closed {
		return
	}
	if d.bypass = t.listenOn(d, a, paths.PortOf(a.Bound)); d.bypass != nil {
		t.serve(d.bypass, a.Address)
	}
}

// closeBypass closes that listener, if there is one. The caller holds Tracker.mu.
func (d *device) closeBypass() {
	if d.bypass != nil {
		_ = d.bypass.Close() // the listener is given up whether or not this fails
		d.bypass = nil
	}
}

// hasDeadRoute reports whether an ordinary socket at an address sends to its own subnet on another NIC, which has no carrier.
func (s *selection) hasDeadRoute(a paths.Address) bool {
	neighbor := a.Subnet.Masked().Addr().Next()
	for len(s.holders[neighbor]) > 0 {
		neighbor = neighbor.Next()
	}
	if !a.Subnet.Contains(neighbor) {
		return false
	}
	to := paths.Address{Kind: a.Kind, Address: netip.AddrPortFrom(neighbor, 0).String()}
	routes, _ := nic.Routes([]paths.Address{a}, []paths.Address{to}) // View.Survey logs that routes are unknown
	route := routes[paths.Pair{Local: a.Bound, Remote: to.Address}]
	egress := s.cards[route.Egress]
	return route.Pinnable && egress != nil && !egress.Up
}
