package railset

import (
	"time"

	"railyard/endpoint/session"
	"railyard/endpoint/session/sched"
	"railyard/wire"
	"railyard/wire/feature"
)

// View is a copy of what the set needs to know about the session. Working on a copy keeps path planning out of the session's lock.
type View struct {
	// open is false once the endpoint takes no more work. The zero View is therefore that of a closing endpoint.
	open     bool
	opener   bool
	protocol feature.Protocol
	// silent says that no rail is heard, which has been so since silentSince.
	silent      bool
	silentSince time.Duration
	lanes       []lane // by rail number
	// overtaken is set once an action has changed a lane's role. The scheduler may then choose other lanes than the view shows.
	overtaken bool
}

// lane is the session's side of one rail.
type lane struct {
	laneState
	saturated bool
	rate      float64
	bytesOut  uint64
	shortfall sched.Shortfall // why it is degraded
}

// laneState is the part of a lane that a rail in transition may wait for.
type laneState struct {
	generation wire.Generation // of the latest connection; 0 before the first
	// A connected lane is up if it takes work, and suspect if it has fallen silent.
	connected, up, suspect bool
	probation              bool
	unproven               bool // see proof
	use                    session.Use
	// carries says that the scheduler sends application data on the lane.
	carries bool
	// vacant says that the lane is being taken out of use, carries no data and has nothing in flight. Other lanes are never vacant, so
	// that their traffic does not keep waking a set that watches.
	vacant bool
	// degraded says that another lane is far better, and proving that a drain has begun and the lane is still being measured.
	degraded, proving bool
}

// works reports whether the lane is up, and packets are known to pass.
func (l laneState) works() bool { return l.up && !l.unproven }

func (r *Rail) stateOf(now time.Duration, sess *session.Session) laneState {
	l := sess.Lane(r.ID)
	st := laneState{up: l.Up(), probation: l.OnProbation(now), use: l.Use(), carries: l.Carries()}
	q := l.Quality()
	st.degraded, st.proving = q.Doubtful, q.Proving
	st.vacant = st.use >= session.Draining && !st.carries && l.Idle()
	if g := l.Current(); g != nil {
		st.generation, st.connected, st.suspect = g.ID, !g.Fenced(), g.Suspect()
		st.unproven = r.policy.RDMA && !g.PingAnswered()
	}
	return st
}

// Observe returns the view for the next step. closing says that the endpoint takes no more work.
func (s *state) Observe(now time.Duration, sess *session.Session, closing bool) View {
	v := View{
		open: !closing, opener: sess.Config().Opener, protocol: sess.Protocol(), silent: sess.Silent(), silentSince: sess.SilentSince(),
	}
	for _, r := range s.rails.list {
		l := sess.Lane(r.ID)
		*v.at(r.ID) = lane{
			laneState: r.stateOf(now, sess), saturated: l.Saturated(), rate: l.Rate, bytesOut: l.BytesOut, shortfall: l.Quality().Shortfall,
		}
	}
	return v
}

// Watching reports whether the set waits for a change that the session does not announce, such as a lane becoming empty. Only then
// does the owner have to call Outdated.
func (s *state) Watching() bool { return s.watching }

// Outdated reports whether the set needs LanesChanged, because a lane differs from its latest view. It does not allocate.
func (s *state) Outdated(now time.Duration, sess *session.Session) bool {
	if !s.watching || s.view.overtaken {
		return s.watching
	}
	for _, r := range s.rails.list {
		if r.stateOf(now, sess) != s.view.lane(r.ID).laneState {
			return true
		}
	}
	return false
}

// lane returns a rail's lane. That of a rail added in this step is zero, and so not connected.
func (v *View) lane(id wire.RailID) lane {
	if int(id) < len(v.lanes) {
		return v.lanes[id]
	}
	return lane{}
}

func (v *View) at(id wire.RailID) *lane {
	for int(id) >= len(v.lanes) {
		v.lanes = append(v.lanes, lane{})
	}
	return &v.lanes[id]
}

// handshaken reports whether a handshake has fixed the session's protocol. Its event may still be on the way.
func (v *View) handshaken() bool { return v.protocol.Version != 0 }

// unheard reports whether the endpoint is open and hears its peer on no rail.
func (v *View) unheard() bool { return v.open && v.silent }

// assumeUse anticipates a SetUse action, so that the rest of the step does not repeat it.
func (v *View) assumeUse(id wire.RailID, use session.Use) { v.at(id).use, v.overtaken = use, true }

// assumeFenced anticipates a Fence action.
func (v *View) assumeFenced(id wire.RailID) {
	l := v.at(id)
	l.connected, l.up, l.suspect, l.carries = false, false, false, false
}
