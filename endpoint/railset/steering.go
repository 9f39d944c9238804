package railset

import (
	"errors"
	"slices"
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// This file applies roles and drains to the lanes. A rail that can never carry data is disconnected, so that its heartbeats do not hide
// an outage.

// Reasons why a rail must stay disconnected.
var (
	errContactOnly = errors.New("the address is contact-only")
	errForbidden   = errors.New("the route leaves by a NIC that is contact-only or not named in Config.Rails")
	errForced      = errors.New("the NIC is drained")
)

// useOf translates a path's policy into the scheduler's class for its lanes.
func useOf(p paths.Policy) session.Use {
	switch {
	case !p.Carries() || p.Forced:
		return session.Unused
	case p.Drained:
		return session.Draining
	case p.Role == paths.Standby:
		return session.Standby
	}
	return session.Active
}

func (s *state) policyOf(p paths.Path) paths.Policy {
	if s.reports.topology == nil {
		return paths.Policy{}
	}
	return s.cutOff.apply(s.reports.topology.Policy(s.advertisedPath(p)))
}

// MayCarry reports whether the policy of a rail allows any data on it.
func (r *Rail) MayCarry() bool { return useOf(r.policy) != session.Unused }

// Exclusion returns why a path must have no connection, or nil.
func (s *state) Exclusion(p paths.Path) error { return s.exclusion(s.policyOf(p)) }

// exclusion ignores what may be out of date about the peer's routes, since only a connection could correct that.
func (s *state) exclusion(p paths.Policy) error {
	switch use := useOf(p); {
	case use == session.Active:
	case p.Role == paths.ContactOnly:
		return errContactOnly
	case p.ForbiddenHere:
		return errForbidden
	case p.Forced && s.bestUse() >= session.Draining:
		return errForced
	}
	return nil
}

// bestUse returns the class of the rails that carry data now.
func (s *state) bestUse() session.Use {
	best := session.Unused
	for _, r := range s.rails.list {
		if lane := s.view.lane(r.ID); lane.works() && lane.carries {
			best = min(best, lane.use)
		}
	}
	return best
}

// openingGrace is how long a session that began on another rail waits for an active one before it sends.
const openingGrace = time.Second

// opening is the start of a session, during which only active rails carry data. Without it, a session that happened to begin on a standby
// or drained rail would send its first data there.
type opening struct {
	// agreed is set by the first handshake, at which the grace period starts.
	agreed bool
	// until is the end of the grace period, or 0 once that has passed or an active rail has been up.
	until time.Duration
}

func (o *opening) agree(now time.Duration) {
	if !o.agreed {
		o.agreed, o.until = true, now+openingGrace
	}
}

func (o *opening) end() { o.until = 0 }

// pending reports whether the grace period lasted at the latest step.
func (o *opening) pending() bool { return o.until != 0 }

func (o *opening) lasts(now time.Duration) bool { return now < o.until }

// wantedUse returns the class that a rail's lane should have now.
func (s *Set) wantedUse(r *Rail) session.Use {
	use := useOf(r.policy)
	switch {
	case use != session.Active && s.opening.lasts(s.now):
		return session.Unused
	case s.redialing(r):
		return max(use, session.Draining)
	case use == session.Active && !paths.IsSharedMemory(r.Remote) && slices.ContainsFunc(s.rails.list, s.sharesMemory):
		return session.Standby
	}
	return use
}

// sharesMemory reports whether a rail is a shared-memory rail in service. Other rails to the same peer add no capacity to it: they run on
// the same CPUs, and need more of their time for each byte. The scheduler cannot see that, since it measures each rail by itself.
func (s *Set) sharesMemory(r *Rail) bool {
	return paths.IsSharedMemory(r.Remote) && s.isUp(r) && useOf(r.policy) == session.Active
}

func (s *Set) setUse(r *Rail, use session.Use) {
	s.view.assumeUse(r.ID, use)
	s.emit(SetUse{r.ID, use})
}

// steer brings all rails in line with their policies. It does nothing if they are.
func (s *Set) steer() {
	s.steerAt = 0
	if !s.live() {
		return
	}
	active := func(r *Rail) bool { return s.isUp(r) && s.wantedUse(r) == session.Active }
	if !s.opening.lasts(s.now) || slices.ContainsFunc(s.rails.list, active) {
		s.opening.end()
	}
	if s.opening.pending() && s.draining() { // the drain waits for the end of the grace period
		s.steerAt.advance(s.opening.until)
	}
	s.endCutOff()
	for _, r := range s.rails.list {
		s.finishRedial(r)
		if use := s.wantedUse(r); use != s.view.lane(r.ID).use {
			s.setUse(r, use)
		}
		s.notePlanned(r)
		if useOf(r.policy) != session.Active && s.opening.lasts(s.now) {
			s.steerAt.advance(s.opening.until)
		}
	}
	if s.view.overtaken { // the rest depends on which lanes carry data under the new roles
		return
	}
	for _, r := range s.rails.list {
		s.enforce(r)
		s.advanceRedial(r)
	}
	s.confirmDrain()
}

// enforce disconnects a rail that is excluded, and makes one dial whose exclusion has ended.
func (s *Set) enforce(r *Rail) {
	if r.exclude(s.exclusion(r.policy)) && s.view.opener {
		s.emit(Tell{r.ID, &rail.Connect{}})
	}
	s.notePlanned(r)
	// While the session opens, an excluded rail may be the only way for the reports that lead to a better one.
	needed := s.opening.lasts(s.now)
	if r.excluded != nil && s.view.lane(r.ID).connected && !needed {
		s.disconnect(r, r.excluded)
	}
}

// disconnect ends the connection that the view shows, and spares one that may have replaced it since.
func (s *Set) disconnect(r *Rail, cause error) {
	s.emit(Fence{Rail: r.ID, Below: s.view.lane(r.ID).generation + 1, Cause: cause})
	s.view.assumeFenced(r.ID)
}

// waitsForLanes reports whether the set depends on a change of a lane that the session does not announce.
func (s *Set) waitsForLanes() bool {
	if !s.live() {
		return false
	}
	return s.view.overtaken || s.owesConfirmation() || s.draining() || slices.ContainsFunc(s.rails.list, func(r *Rail) bool {
		lane := s.view.lane(r.ID)
		return s.redialing(r) || lane.unproven && lane.connected
	})
}

// plannedLosses holds, for each rail number, the generation whose loss is no failure. An entry outlives its rail, as the generation's
// last events do.
type plannedLosses struct {
	generations [paths.MaxRails]wire.Generation
}

func (p *plannedLosses) expect(id wire.RailID, g wire.Generation) { p.generations[id] = g }

func (p *plannedLosses) withdraw(id wire.RailID, g wire.Generation) {
	if p.generations[id] == g {
		p.generations[id] = 0
	}
}

func (p *plannedLosses) has(id wire.RailID, g wire.Generation) bool {
	return g != 0 && int(id) < len(p.generations) && p.generations[id] == g
}

// notePlanned records whether the loss of a rail's present connection would be planned.
func (s *Set) notePlanned(r *Rail) {
	switch lane := s.view.lane(r.ID); {
	case !lane.connected:
	case r.outOfService() || s.redialing(r):
		s.planned.expect(r.ID, lane.generation)
	case lane.up:
		s.planned.withdraw(r.ID, lane.generation)
	}
}

// Planned reports whether trouble with a generation is expected. It then counts as a failure neither in events and counters, nor for the
// supervision policy.
func (s *state) Planned(id wire.RailID, g wire.Generation) bool {
	r := s.rails.find(id)
	return r != nil && r.outOfService() || s.planned.has(id, g)
}
