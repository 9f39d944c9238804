package railset

import (
	"time"

	"railyard/rail/paths"
	"railyard/supervision"
	"railyard/wire"
)

// Rail is what the set knows about one rail. Only its methods change it.
type Rail struct {
	ID wire.RailID
	// Local and Remote are the addresses shown to users.
	Local, Remote string
	Path          paths.Path
	// Dial is how the opener connects. It is zero at the acceptor.
	Dial paths.Dial

	kind   string       // the transport of the rail's actor, fixed when that starts
	policy paths.Policy // of Path, in the latest topology
	// provisional marks a rail that the path manager did not choose, until its policy first allows data.
	provisional bool
	// excluded is why the rail must stay disconnected, or nil.
	excluded error
	// unlisted is set at the acceptor if the opener has removed the rail.
	unlisted bool
	// besideAfter is the earliest time for the next dial beside a silent connection.
	besideAfter time.Duration
	redial      redial
	history     history
	proof       proof
}

// history is what has happened to a rail.
type history struct {
	since    time.Duration // when the rail entered its present state
	reason   string        // of the latest failure
	restarts uint64        // connections lost unplanned
	everUp   bool
	failed   bool // some dial or connection has failed
	givenUp  bool // the supervision policy has stopped the rail
}

// contactOnly reports whether the rail has served only to reach the peer, and may carry no data.
func (r *Rail) contactOnly() bool { return r.provisional && !r.policy.Carries() }

// outOfService reports whether the rail is not expected to be up.
func (r *Rail) outOfService() bool {
	return r.policy.Drained || r.contactOnly()
}

// setPolicy takes the policy from a new topology.
func (r *Rail) setPolicy(p paths.Policy) {
	r.policy, r.provisional = p, r.provisional && !p.Carries()
}

// updateDial takes the dial from a new topology, in which a pinned port or a NIC's name may have changed.
func (r *Rail) updateDial(d paths.Dial) {
	if d.Kind != "" && !r.contactOnly() {
		r.Dial = d
	}
}

// nameRemote replaces the address at which the peer was first dialed by the one that the peer advertises for that NIC.
func (r *Rail) nameRemote(address string) { r.Path.Remote = address }

// move puts the rail on another path, when the opener has reused its number.
func (r *Rail) move(p paths.Path, policy paths.Policy) {
	r.Path, r.Local, r.Remote = p, p.Local, p.Remote
	r.policy, r.provisional, r.excluded, r.redial = policy, false, nil, redial{}
}

func (r *Rail) setListed(listed bool) { r.unlisted = !listed }

// exclude records why the rail must stay disconnected, and reports whether an earlier exclusion has ended.
func (r *Rail) exclude(why error) (released bool) {
	released = r.excluded != nil && why == nil
	r.excluded = why
	return released
}

// besideGap keeps a dial that fails at once, as without a route, from being repeated in a busy loop.
const besideGap = 100 * time.Millisecond

// mayDialBeside reports whether a dial beside the silent connection is due, given whether one is wanted.
func (r *Rail) mayDialBeside(now time.Duration, wanted bool) bool {
	switch {
	case !wanted:
		r.besideAfter = 0
	case now >= r.besideAfter:
		r.besideAfter = now + besideGap
		return true
	}
	return false
}

// changed records a change of state, and its cause if it has one.
func (h *history) changed(now time.Duration, cause error) {
	h.since = now
	if cause != nil {
		h.reason = cause.Error()
	}
}

func (h *history) joined() { h.everUp = true }

func (h *history) broke(f *supervision.Failure, isRestart bool) {
	h.reason, h.failed = f.Error(), true
	if isRestart {
		h.restarts++
	}
}

func (h *history) giveUp(f *supervision.Failure) { h.reason, h.givenUp = "given up: "+f.Error(), true }
