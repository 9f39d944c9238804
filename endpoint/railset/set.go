package railset

import (
	"time"

	"railyard/rail"
)

// Config is what a set needs to know about its node.
type Config struct {
	// Peer is the address in the peer's PIDs.
	Peer string
	// OutageLimit is how long all rails may be silent.
	OutageLimit time.Duration
	// NamesNICs says that the node's configuration lists its NICs, so data should keep to them.
	NamesNICs bool
}

// Set is the rails between this node and one peer. It is not safe for concurrent use.
type Set struct {
	state

	surveys  surveys
	planner  planner
	outage   outage
	warnings warnings
	// steerAt is when steer must run although no lane changes, and sampleAt when siblings are next compared.
	steerAt, sampleAt alarm

	// now and actions belong to the step in progress.
	now     time.Duration
	actions []Action
}

// New returns a set without rails. The outage limit runs from now.
func New(now time.Duration, cfg Config) *Set {
	return &Set{cfg: cfg, outage: outage{notBefore: now}}
}

// Step applies an event, and returns what the owner must do. It takes ownership of view, which must be new for each step.
func (s *Set) Step(now time.Duration, view View, event Event) []Action {
	s.now, s.view, s.actions = now, view, nil
	s.surveys.beginStep()
	proven := s.observeProofs()
	event.apply(s)
	if proven { // this view has taken the place of the one that LanesChanged would have brought
		s.reconcile()
	}
	s.steer() // any event may be the first to show a lane change that a rail waits for
	s.watching = s.waitsForLanes()
	return s.actions
}

// Deadline returns when the set needs a Tick, or 0 if it needs none.
func (s *Set) Deadline() time.Duration {
	var first alarm
	for _, a := range [...]alarm{s.inventory.due, s.planner.due, s.sampleAt, s.steerAt, s.warnings.due, s.outage.due} {
		first.advance(time.Duration(a))
	}
	return time.Duration(first)
}

func (Tick) apply(s *Set) {
	if s.inventory.expire(s.now) {
		s.takeNews()
	}
	if s.planner.expire(s.now) {
		s.plan()
	}
	if s.sampleAt.expire(s.now) {
		s.redialStragglers()
		s.addSiblings()
	}
	if s.warnings.expire(s.now) {
		s.warnOfSharedNICs()
		s.warnOfUnnamedNICs()
	}
	s.checkOutage()
}

func (LanesChanged) apply(s *Set) { s.reconcile() }

// reconcile does everything that follows from a change of the lanes, the rails or the topology. Policies come first, because the plan
// depends on which rails are in service, and the peer is informed once the rails are final.
func (s *Set) reconcile() {
	s.steer()
	s.prune()
	s.plan()
	s.addSiblings()
	s.informPeer()
	s.search()
	s.scheduleWarnings()
	s.informRails()
	s.checkOutage()
}

// informRails tells each rail whether the peer is known to be reachable, which shortens its backoff. If no rail is usable, the opener
// dials beside the silent ones (docs/internals/protocol.md, rule 6).
func (s *Set) informRails() {
	usable := s.rails.count(s.isUp)
	for _, r := range s.rails.list {
		lane, others := s.view.lane(r.ID), usable
		if lane.up {
			others--
		}
		s.emit(Tell{r.ID, &rail.Reachable{Yes: others > 0 || s.answersFirstRail()}})
		if r.mayDialBeside(s.now, lane.suspect && usable == 0 && s.view.opener) {
			s.emit(Tell{r.ID, &rail.DialBeside{}})
		}
	}
}

func (e LinkChanged) apply(s *Set) {
	for _, r := range s.rails.list {
		if s.Topology().FollowsCarrier(s.advertisedPath(r.Path).Pair, e.Device, e.Addresses) {
			s.emit(Tell{r.ID, &rail.LinkHint{Up: e.Up}})
		}
	}
	if !e.Up && s.reports.routesMatter() || len(s.Topology().Local.Above(e.Device)) > 0 {
		s.resurvey()
	}
}

func (s *Set) emit(a Action) { s.actions = append(s.actions, a) }

// alarm is the time at which something is due, or 0 if nothing is.
type alarm time.Duration

// advance moves the alarm to t if that is earlier. A zero t changes nothing.
func (a *alarm) advance(t time.Duration) {
	if t != 0 && (*a == 0 || alarm(t) < *a) {
		*a = alarm(t)
	}
}

// expire reports whether the alarm is due, and clears it if so.
func (a *alarm) expire(now time.Duration) bool {
	if *a == 0 || alarm(now) < *a {
		return false
	}
	*a = 0
	return true
}
