package endpoint

import (
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file applies roles and drains to the lanes. Both ends derive a rail's policy from the two path reports, and each tells its own
// session what to send there. A rail that can never carry data is disconnected, so that its heartbeats do not hide an outage. So is one
// that should be idle, if the peer lacks the feature "roles".

// steering is an endpoint's state for roles and drains.
//
// Owner: Endpoint.mu.
type steering struct {
	// activeSeen is set once an active rail has been up.
	activeSeen bool
	// vacatedSent and vacatedHeard are the serials of the latest reports whose drains this end and the peer have confirmed.
	vacatedSent, vacatedHeard uint64
	// planned is the generation of each lane whose loss is no failure. It outlives the rail, as the generation's last events do.
	planned map[wire.RailID]wire.Generation
}

// railUse is the same for one rail.
//
// Owner: Endpoint.mu.
type railUse struct {
	// policy was computed from topology.
	policy   paths.Policy
	topology *paths.Topology
	// contact marks a rail that the path manager did not choose, until its policy first allows data.
	contact bool
	// attached is set once the rail has had a connection on its present path.
	attached bool
	// excluded is why the rail must stay disconnected, or nil.
	excluded error
	// lossHidden is set if its last RailDown was not published.
	lossHidden bool
	redial     redial
}

// Why a rail must stay disconnected.
var (
	errContactOnly = errors.New("the address is contact-only")
	errForbidden   = errors.New("the route leaves by a NIC that is contact-only or not named in Config.Rails")
	errForced      = errors.New("the NIC is drained")
	errParked      = errors.New(`the rail is standby or drained, and the peer lacks the feature "roles"`)
	errNoDataPath  = errors.New("no pair of the two nodes' NICs may carry data: check their roles and routes")
)

func (u *railUse) onlyContact() bool { return u.contact && !u.policy.Carries() }

func (u *railUse) outOfService() bool {
	return u.policy.Drained || u.onlyContact() || errors.Is(u.excluded, errParked)
}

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

// policyOf returns the policy of a rail's path. Called with the lock held.
func (e *Endpoint) policyOf(p paths.Path) paths.Policy {
	if e.network.topology == nil {
		return paths.Policy{}
	}
	return e.network.topology.Policy(e.advertisedPath(p))
}

// bestUse returns the class of the rails that carry data now. Called with the lock held.
func (e *Endpoint) bestUse() session.Use {
	best := session.Unused
	for r := range e.eachRail {
		if l := e.s.Lane(r.id); l.Up() && l.Carries() {
			best = min(best, l.Use())
		}
	}
	return best
}

// exclusion returns why a rail must stay disconnected, or nil. It ignores what may be out of date about the peer, since only a
// connection could correct that. Called with the lock held.
func (e *Endpoint) exclusion(p paths.Policy) error {
	switch use := useOf(p); {
	case use == session.Active:
	case p.Role == paths.ContactOnly:
		return errContactOnly
	case p.ForbiddenHere:
		return errForbidden
	case p.Forced && e.bestUse() >= session.Draining:
		return errForced
	case !e.s.Has(feature.Roles) && e.bestUse() < use:
		return errParked
	}
	return nil
}

// openingGrace is how long a session that began on another rail waits for an active one.
const openingGrace = time.Second

func (e *Endpoint) opening(now time.Duration) bool {
	return !e.steering.activeSeen && now < e.hs.agreedAt+openingGrace
}

// updatePolicy recomputes a rail's policy if the topology has changed. Called with the lock held.
func (e *Endpoint) updatePolicy(r *railRecord) {
	if u := &r.use; u.topology != e.network.topology {
		u.policy, u.topology = e.policyOf(r.path), e.network.topology
		u.contact = u.contact && !u.policy.Carries()
	}
}

// applyUse tells the session what to send on a rail. Called with the lock held.
func (e *Endpoint) applyUse(now time.Duration, r *railRecord) {
	u, l := &r.use, e.s.Lane(r.id)
	e.updatePolicy(r)
	use := useOf(u.policy)
	switch {
	case use != session.Active && e.opening(now):
		use = session.Unused
	case e.redialing(r):
		use = max(use, session.Draining)
	case use == session.Active && l.Up():
		e.steering.activeSeen = true
	}
	if l.Use() != use {
		l.SetUse(now, use)
	}
}

// prepareLane runs before a new connection is attached. Called with the lock held.
func (e *Endpoint) prepareLane(now time.Duration, r *railRecord) {
	l := e.s.Lane(r.id)
	if old := l.Current(); old != nil && (!r.use.attached || old.ID == r.use.redial.generation) { // its history is another route's
		l.Reset()
	}
	r.use.attached = true
	e.applyUse(now, r)
}

// enforce disconnects a rail that is excluded, and reports whether it may dial again. Called with the lock held.
func (e *Endpoint) enforce(now time.Duration, r *railRecord) (released bool) {
	u, was := &r.use, r.use.excluded
	u.excluded = e.exclusion(u.policy)
	e.notePlanned(r)
	if u.excluded != nil && e.connected(r.id) && (!e.opening(now) || !e.s.Has(feature.Roles)) {
		e.disconnect(now, r, u.excluded)
	}
	return was != nil && u.excluded == nil
}

func (e *Endpoint) disconnect(now time.Duration, r *railRecord, cause error) {
	l := e.s.Lane(r.id)
	l.FenceOlder(now, l.Current().ID+1, cause)
}

// inTransition reports whether a rail waits for something that the session does not announce. Called with the lock held.
func (e *Endpoint) inTransition(r *railRecord) bool {
	l, use := e.s.Lane(r.id), useOf(r.use.policy)
	return e.redialing(r) || l.Use() != use ||
		e.connected(r.id) && (r.use.excluded != nil || use != session.Active && !e.s.Has(feature.Roles))
}

// confirmDrain returns the confirmation of the peer's drains once it is due, and whether one is still owed. Called with the lock held.
func (e *Endpoint) confirmDrain() (confirmation *wire.Devices, owed bool) {
	n := &e.network
	if n.applied <= e.steering.vacatedSent || !e.s.Has(feature.Roles) ||
		!slices.ContainsFunc(n.topology.Remote.Addresses, func(a paths.Address) bool { return a.Drained }) {
		return nil, false
	}
	for r := range e.eachRail {
		if r.use.policy.Drained && !e.vacant(r) {
			return nil, true
		}
	}
	e.steering.vacatedSent = n.applied
	return &wire.Devices{Vacated: n.applied}, false
}

// vacant reports whether this end has nothing in flight on a rail, and sends nothing there. Called with the lock held.
func (e *Endpoint) vacant(r *railRecord) bool {
	l := e.s.Lane(r.id)
	return l.Idle() && !l.Carries()
}

// steerAgain is the timer of steer.
type steerAgain struct{ noLetter }

// A transition is polled at intervals that grow from minPoll to maxPoll.
const minPoll, maxPoll = 2 * time.Millisecond, 100 * time.Millisecond

// steerer is the endpoint actor's state for roles, drains and siblings.
//
// Owner: the endpoint actor's turn.
type steerer struct {
	steerTimer, sampleTimer *time.Timer
	steerPoll               time.Duration
}

// steer brings all rails in line with their policies.
func (a *endpointActor) steer(ctx actor.Context) {
	e := a.e
	var dial []*actor.PID
	var news []*wire.Devices
	waiting := false
	e.locked(func(now time.Duration) {
		if !e.hs.agreed || e.over() != nil {
			return
		}
		for r := range e.eachRail {
			e.applyUse(now, r)
		}
		for r := range e.eachRail {
			if e.enforce(now, r) && e.hs.opener && r.pid != nil {
				dial = append(dial, r.pid)
			}
			if request := e.advanceRedial(now, r); request != nil {
				news = append(news, request)
			}
			waiting = waiting || e.inTransition(r)
		}
		confirmation, owed := e.confirmDrain()
		if waiting = waiting || owed; confirmation != nil {
			news = append(news, confirmation)
		}
	})
	for _, pid := range dial {
		ctx.Send(pid, &rail.Connect{})
	}
	for _, n := range news {
		e.sendDevices(n)
	}
	if !waiting {
		a.steerPoll = 0
	} else if self := ctx.Self(); a.steerTimer == nil {
		a.steerPoll = min(a.steerPoll+minPoll, maxPoll)
		a.steerTimer = time.AfterFunc(a.steerPoll, func() { e.root.Send(self, &steerAgain{}) })
	}
}

// checkDetour looks the routes up at once when a NIC goes down, since the kernel may have moved its connections to a forbidden one.
func (a *endpointActor) checkDetour(ctx actor.Context, m *rail.LinkChanged) {
	matters := false
	if a.e.look(func() { matters = a.e.network.confined || a.e.network.restricted }); matters && !m.Up {
		a.resurvey(ctx)
	}
}

// hearSteering takes a message of the feature "roles", and reports whether it was one.
func (e *Endpoint) hearSteering(told *wire.Devices) bool {
	switch {
	case told.GetVacated() != 0:
		e.look(func() { e.steering.vacatedHeard = max(e.steering.vacatedHeard, told.GetVacated()) })
	case told.GetRedial() != nil:
		e.hearRedial(told.GetRedial())
	default:
		return false
	}
	return true
}
