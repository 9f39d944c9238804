package railset

import (
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/wire"
)

// This file gathers the failure detector's input from a session. The endpoint and all simulators use it, so that they judge a connection
// alike.

// VitalsOf returns the measurements of a connection of s. rails says which connections share their NICs, and may be nil if none do.
func VitalsOf(s *session.Session, g *session.Generation, rails *Snapshot, now time.Duration) rail.Vitals {
	v, lane := g.Vitals(), g.Lane()
	result := rail.Vitals{
		Heard: v.Heard, Answered: v.Answered, OldestPing: v.OldestPing, Asked: v.Asked, Delivering: v.Delivering,
		Acked: v.AckedBytes, InFlight: v.InFlight, RTT: v.RoundTrip, Jitter: v.Jitter,
		Overdue: v.Overdue,
		Probing: v.Probing, Probation: lane.OnProbation(now), Withheld: 1 - lane.Weight(),
	}
	if rails != nil {
		result.Siblings = siblings(s, lane.ID, v, rails)
	}
	return result
}

// siblings pools the measurements of all connections between the same two NICs as the given one, if each of them awaits the reply to a
// ping. Otherwise it returns the zero value.
func siblings(s *session.Session, id wire.RailID, own session.Vitals, rails *Snapshot) (pool rail.Siblings) {
	self, known := rails.Rail(id)
	if !known || own.OldestPing == 0 {
		return rail.Siblings{}
	}
	for other := range rails.IDs() {
		r, _ := rails.Rail(other)
		if r.Path != self.Path {
			continue
		}
		lane := s.Lane(other)
		g := lane.Current()
		if g == nil {
			continue
		}
		v := g.Vitals()
		switch {
		case g.Fenced() && (v.OldestPing == 0 || (own.Heard-v.Heard).Abs() > sameSilence):
			continue // it has ended for another reason, and says nothing about this silence
		case v.OldestPing == 0 || v.RoundTrip == 0:
			return rail.Siblings{}
		}
		bound := v.RoundTrip + 4*v.Jitter
		if pool.Count == 0 {
			pool.RTT, pool.Bound, pool.MinRTT = v.RoundTrip, bound, lane.MinRoundTrip
		}
		pool = rail.Siblings{Count: pool.Count + 1, SilentSince: max(pool.SilentSince, v.Heard, v.OldestPing),
			RTT: min(pool.RTT, v.RoundTrip), Bound: min(pool.Bound, bound), MinRTT: min(pool.MinRTT, lane.MinRoundTrip)}
	}
	return pool
}

// sameSilence is how far apart two connections may have last heard the peer, if one failure has silenced both. A connection that has been
// given up must go on counting, or the timeout of the others would grow as they are given up one by one.
const sameSilence = time.Second
