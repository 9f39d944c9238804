package paths

import (
	"slices"
	"time"
)

// The paths of a pair of RDMA ports differ only in the route of their connection setup. That route says nothing about the rail: any
// will do, and only RDMA packets prove the pair.

// maxHeldRetry bounds the time between the probes for a held rail, and so how long a repair goes unnoticed.
const maxHeldRetry = 3 * time.Second

func (c *candidate) rdma() bool { return c.ends[0].IsRDMA() }

func (c *candidate) held() bool { return c.rail != nil && c.rail.Held }

// setups has the paths of each pair of RDMA ports, best first.
type setups map[Pair][]*candidate

func setupsOf(all []*candidate) setups {
	s := make(setups)
	for _, c := range all {
		if c.rdma() {
			s[c.Pair] = append(s[c.Pair], c)
		}
	}
	return s
}

// chooseSetups lets one usable path stand for each pair of RDMA ports, also among the preferred paths. It returns usable without the
// others, so that no rail is replaced for the sake of its setup.
func (r *round) chooseSetups(usable []*candidate) []*candidate {
	best := make(map[Pair]*candidate)
	for _, c := range filter(usable, (*candidate).rdma) {
		if b := best[c.Pair]; b == nil || c.up() && !b.up() || c.rail != nil && b.rail == nil {
			best[c.Pair] = c
		}
	}
	for _, c := range usable {
		c.chosenSetup = best[c.Pair] == c
	}
	for i, c := range r.preferred.all {
		if best[c.Pair] != nil {
			r.preferred.all[i] = best[c.Pair]
		}
	}
	return filter(usable, func(c *candidate) bool { return !c.rdma() || c.chosenSetup })
}

func (r *round) result(c *candidate) Result {
	if rec := r.records[c.Path]; rec != nil {
		return rec.result
	}
	return untried
}

// testedElsewhere reports whether the probes of another path already watch c's pair, which passes no RDMA packets.
func (r *round) testedElsewhere(c *candidate) bool {
	list := r.setups[c.Pair]
	i := slices.IndexFunc(list, (*candidate).held)
	if i < 0 {
		i = slices.IndexFunc(list, func(other *candidate) bool { return other.rail == nil && r.result(other) == Blocked })
	}
	return i >= 0 && list[i] != c
}

// setupIsDue reports whether c's pair has no usable path, and c may be tried. One that is unpinned comes after the pinned ones have failed.
func (r *round) setupIsDue(c *candidate) bool {
	for _, other := range r.setups[c.Pair] {
		untested := other.rail == nil && r.result(other) == untried
		if other.chosenSetup || c.unpinned() && other.PinLocal && untested {
			return false
		}
	}
	return !slices.ContainsFunc(r.working.all, func(w *candidate) bool { return w.up() && c.endangers(w.Path) })
}

// mayCrossSubnets reports whether ports are worth trying that seem to belong to separate fabrics. A filtered setup would get no reply, and
// its ARP request could mislead the partner in the port's own subnet.
func (r *round) mayCrossSubnets(c *candidate) bool { return r.ProbesRDMA && !c.ends[0].route.Filtered }

// endangers reports whether a dial of c could draw the packets of a working path to the wrong NIC. See candidate.unpinned.
func (c *candidate) endangers(working Path) bool {
	return c.unpinned() && c.ends[0].WeakARP && working.PinLocal && working.Local == c.Local
}

// Surplus reports whether it is no fault that a pair of RDMA ports does not connect. Either both work with other partners, or their subnets
// show that they belong to separate fabrics.
func (t *Topology) Surplus(p Pair, working []Path) bool {
	if slices.ContainsFunc(working, func(w Path) bool { return w.Local == p.Local }) &&
		slices.ContainsFunc(working, func(w Path) bool { return w.Remote == p.Remote }) {
		return true
	}
	meant := filter(t.dataCandidates(nil), func(c *candidate) bool {
		return (c.near || c.labeled) && (c.Local == p.Local || c.Remote == p.Remote)
	})
	return len(meant) > 0 && !slices.ContainsFunc(meant, func(c *candidate) bool { return c.Pair == p })
}
