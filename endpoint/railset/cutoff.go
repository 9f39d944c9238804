package railset

import (
	"slices"

	"railyard/rail/paths"
)

// cutOff keeps a forced drain from moving traffic onto NICs that were drained before, at either host, and may be unplugged at any moment.
// From a forced drain until a rail that is in service is up, no drained rail is a last resort.
type cutOff struct {
	// forced are the interfaces whose forced drains concern this peer.
	forced []string
	active bool
}

// update takes the forced drains of a new topology. onLastResort says that a drained rail carries the traffic already.
func (c *cutOff) update(forced []string, onLastResort bool) {
	added := slices.ContainsFunc(forced, func(name string) bool { return !slices.Contains(c.forced, name) })
	c.forced, c.active = forced, len(forced) > 0 && (c.active || added && !onLastResort)
}

func (c *cutOff) end() { c.active = false }

// apply returns the policy that is in force on a path.
func (c *cutOff) apply(p paths.Policy) paths.Policy {
	p.Forced = p.Forced || p.Drained && c.active
	return p
}

// updateCutOff is called with a new topology, before the rails take their policies from it.
func (s *Set) updateCutOff() {
	t := s.reports.topology
	s.cutOff.update(t.ForcedInterfaces(), slices.ContainsFunc(s.rails.list, func(r *Rail) bool {
		return r.policy.Drained && s.view.lane(r.ID).carries && !t.Policy(s.advertisedPath(r.Path)).Forced
	}))
}

// endCutOff makes drained rails a last resort again once another rail works.
func (s *Set) endCutOff() {
	works := func(r *Rail) bool { return s.inService(r) && r.policy.Carries() && s.view.lane(r.ID).carries }
	if !s.cutOff.active || !slices.ContainsFunc(s.rails.list, works) {
		return
	}
	s.cutOff.end()
	for _, r := range s.rails.list {
		r.setPolicy(s.policyOf(r.Path))
	}
}
