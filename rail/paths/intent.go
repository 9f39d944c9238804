package paths

import "slices"

// intended reports whether the hosts' settings say that a pair should connect, so that it is a fault if it does not. Other pairs, such as
// the two cables that lead to a third host in a ring, get a rail only once a probe has passed.
//
// alone says that neither address has another partner. all are the candidates that c is one of.
func (c *candidate) intended(alone bool, all []*candidate) bool {
	switch {
	case !c.routed() || !c.ends[1].ip.IsValid() || c.labeled || c.lastResort:
		return true
	case c.near: // a NIC that is disabled has lost its routes
		return c.cost() == 0 || c.rdma() && !c.unroutable() || alone && c.down()
	case c.cost() > 0:
		return false
	case c.ends[0].Kind != "tcp": // routes do not show what a fabric connects, but a shared subnet elsewhere suggests separate ones
		return !slices.ContainsFunc(all, func(other *candidate) bool { return other.near && other.ends[0].Kind == c.ends[0].Kind })
	}
	// A default route leads everywhere, so it does not show that a surplus NIC is connected to this peer.
	return alone || c.down() || c.ends[0].route == Route{}
}

// unroutable reports whether this host has no route to the peer's address, pinned or not, so that a dial would fail at once. The peer's
// route says nothing: a NAT or proxy may give the connection another source address.
func (c *candidate) unroutable() bool { return c.ends[0].stray && c.ends[0].route.Unreachable }
