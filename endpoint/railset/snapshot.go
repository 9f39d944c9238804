package railset

import (
	"iter"
	"slices"
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// state is the part of a set that its snapshots copy. Its methods only read.
type state struct {
	cfg       Config
	view      View
	rails     table
	reports   reports
	inventory inventory
	opening   opening
	vacated   vacated
	cutOff    cutOff
	planned   plannedLosses
	// lastFailure explains an outage to the user. A planned loss does not replace a real failure.
	lastFailure error
	watching    bool
}

// Snapshot is the state of a set after one step. It never changes, so any goroutine may read it.
type Snapshot struct{ state }

// Snapshot returns the set's current state.
func (s *Set) Snapshot() *Snapshot {
	c := &Snapshot{s.state}
	c.rails = s.rails.clone()
	return c
}

// With returns a snapshot that answers from a newer view. Lanes change more often than the set is stepped.
func (s *Snapshot) With(view View) *Snapshot {
	c := *s
	c.view = view
	return &c
}

// Rail returns the rail with a number, if there is one.
func (s *state) Rail(id wire.RailID) (Rail, bool) {
	if r := s.rails.find(id); r != nil {
		return *r, true
	}
	return Rail{}, false
}

// IDs iterates over the numbers of the rails, in ascending order.
func (s *state) IDs() iter.Seq[wire.RailID] {
	return func(yield func(wire.RailID) bool) {
		for _, r := range s.rails.list {
			if !yield(r.ID) {
				return
			}
		}
	}
}

// AdmittedSince returns the rails that may carry data now, and were not allowed to in an earlier snapshot.
func (s *Snapshot) AdmittedSince(earlier *Snapshot) (list []wire.RailID) {
	for _, r := range s.rails.list {
		if was := earlier.rails.find(r.ID); was != nil && !was.MayCarry() && r.MayCarry() {
			list = append(list, r.ID)
		}
	}
	return list
}

// LastFailure returns the latest failure of any rail, or nil.
func (s *state) LastFailure() error { return s.lastFailure }

// Topology returns what is known about both hosts. It is empty before the first survey, and must not be changed.
func (s *state) Topology() *paths.Topology {
	if s.reports.topology == nil {
		return &paths.Topology{}
	}
	return s.reports.topology
}

// PathsUp returns the paths that have a rail that is up.
func (s *state) PathsUp() []paths.Path { return s.pathsOf(s.isUp) }

// IndependentPaths returns how many of the rails that work and are in service share no NIC with each other.
func (s *state) IndependentPaths() int { return s.Topology().Independent(s.pathsOf(s.inService)) }

func (s *state) isUp(r *Rail) bool { return s.view.lane(r.ID).up }

func (s *state) inService(r *Rail) bool { return s.view.lane(r.ID).works() && !r.outOfService() }

// live reports whether a handshake has succeeded and the endpoint still takes work.
func (s *state) live() bool { return s.opening.agreed && s.view.open }

// pathsOf returns the distinct paths of the rails that match, as the topology names them.
func (s *state) pathsOf(matches func(*Rail) bool) (list []paths.Path) {
	for _, r := range s.rails.list {
		if p := s.advertisedPath(r.Path); matches(r) && !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// advertisedPath returns a path as the topology names it. The acceptor knows the opener's end by the address that it is bound to, which
// differs from the advertised one behind NAT.
func (s *state) advertisedPath(p paths.Path) paths.Path {
	if t := s.reports.topology; t != nil && !s.view.opener {
		if i := slices.IndexFunc(t.Remote.Addresses, func(a paths.Address) bool { return a.Bound == p.Remote }); i >= 0 {
			p.Remote = t.Remote.Addresses[i].Address
		}
	}
	return p
}

// Status returns the status of each rail in order of its number. The caller holds the session's lock.
func (s *state) Status(now time.Duration, sess *session.Session) (list []rail.Status) {
	for _, r := range s.rails.list {
		l := sess.Lane(r.ID)
		st := rail.Status{
			ID: r.ID, Peer: s.cfg.Peer, Local: r.Local, Remote: r.Remote, Kind: r.kind,
			State: r.stateOf(now, sess).public(), Reason: r.history.reason, Since: now - r.history.since, Restarts: r.history.restarts,
			Rate: l.Rate, RoundTrip: l.RoundTrip, BytesOut: l.BytesOut, BytesIn: l.BytesIn,
			Role: rail.Role(r.policy.Role), Drained: r.policy.Drained, OutOfService: r.outOfService(),
		}
		if l.Up() {
			st.Reason, st.Weight = "", l.Weight()
		}
		q := l.Quality()
		if st.Loss = q.Loss; q.Degraded {
			if st.Degraded, st.DegradedReason = rail.Slow, q.Shortfall.String(); q.Shortfall.Lossy {
				st.Degraded = rail.Lossy
			}
		}
		if g := l.Current(); g != nil {
			st.Generation, st.BytesInFlight, st.Checksums = uint64(g.ID), g.BytesInFlight(), g.Checksums()
		}
		list = append(list, st)
	}
	return list
}

// public returns the state that users see.
func (l laneState) public() rail.State {
	switch {
	case l.up && l.probation:
		return rail.Probation
	case l.up:
		return rail.Up
	case l.suspect:
		return rail.Suspect
	case l.generation != 0:
		return rail.Down
	}
	return rail.Connecting
}
