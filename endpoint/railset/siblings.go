package railset

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// This file runs several rails on one path, called siblings. The opener adds them. Either end may find that one is slow, since only a
// sender knows the rate. That end empties the connection and asks the peer to do the same and close it. The opener then dials again from
// a new port, which a network with ECMP may route differently.

var (
	errSiblingLimit = fmt.Errorf("extra connections are added only up to %d rails per peer", paths.SiblingRails)
	errStraggler    = errors.New("the connection is much slower than others on the same NICs")
	errEmptied      = errors.New("the connection was emptied and closed, to be replaced")
)

// RetryInterval is the time between the dials of a rail whose loss was planned, and between requests to close a connection.
const RetryInterval = 250 * time.Millisecond

// redial is the planned end of a rail's connection.
type redial struct {
	samples paths.Sibling
	// generation is the connection being replaced, or 0.
	generation wire.Generation
	// closes says that this end closes the connection. Otherwise it asks the peer to, next at askAt.
	closes bool
	askAt  time.Duration
}

func (d *redial) begin(g wire.Generation, closes bool) {
	d.generation, d.closes, d.askAt = g, closes, 0
}

func (d *redial) end() { d.generation = 0 }

// mayAsk reports whether a request to close is due. It is repeated, because the peer ignores one that overtakes the connection's handshake.
func (d *redial) mayAsk(now time.Duration) bool {
	if now < d.askAt {
		return false
	}
	d.askAt = now + RetryInterval
	return true
}

// sample adds a measurement of the lane, and returns the history for comparison with its siblings.
func (d *redial) sample(l lane, redialing bool) *paths.Sibling {
	steady := l.up && !l.probation && !redialing
	if l.carries {
		d.samples.Sample(l.bytesOut, l.rate, steady && l.saturated)
	} else { // if a sibling carries data, the scheduler has set this one aside as slow or lossy
		d.samples.Sample(l.bytesOut, 0, steady)
	}
	return &d.samples
}

// addSiblings gives each path that is up its configured number of connections, and keeps the comparison of siblings running.
func (s *Set) addSiblings() {
	if !s.view.open || s.rails.count(func(r *Rail) bool { return r.policy.Connections > 1 }) == 0 {
		return
	}
	s.sampleAt.advance(s.now + paths.SampleInterval)
	groups := s.rails.byPath()
	available, share := paths.SiblingRails-len(s.rails.list), paths.SiblingRails/len(groups)
	var start []paths.Path
	limited := false
	for _, group := range groups {
		if r := group[0]; s.view.opener && slices.ContainsFunc(group, s.inService) {
			more := max(0, min(min(r.policy.Connections, share)-len(group), available-len(start)))
			start = append(start, slices.Repeat([]paths.Path{r.Path}, more)...)
			limited = limited || len(group)+more < r.policy.Connections
		}
	}
	s.startRails(start)
	if limited {
		s.warn("fewer connections than configured", paths.Pair{}, errSiblingLimit)
	}
}

// redialStragglers samples all rails, and begins to replace the connections that have stayed much slower than their siblings.
func (s *Set) redialStragglers() {
	for _, group := range s.rails.byPath() {
		var histories []*paths.Sibling
		for _, r := range group {
			histories = append(histories, r.redial.sample(s.view.lane(r.ID), s.redialing(r)))
		}
		if i := paths.Straggler(histories); i >= 0 {
			r := group[i]
			s.beginRedial(r)
			s.emit(AnnounceRedial{rail.Event{Kind: rail.RailRedialed, Peer: s.cfg.Peer, Rail: r.ID, Local: r.Local, Remote: r.Remote,
				Generation: r.redial.generation, Cause: errStraggler}})
		}
	}
}

// beginRedial begins to empty and close a rail's connection.
func (s *Set) beginRedial(r *Rail) {
	if !s.redialing(r) {
		r.redial.begin(s.view.lane(r.ID).generation, false)
	}
}

// receiveRedial takes the peer's request to close a connection that the peer has emptied.
func (s *Set) receiveRedial(m *wire.Redial) {
	r, g := s.rails.find(wire.RailID(min(m.GetRail(), paths.MaxRails))), wire.Generation(m.GetGeneration())
	if r != nil && s.view.lane(r.ID).connected && s.view.lane(r.ID).generation == g {
		r.redial.begin(g, true)
	}
}

// redialing reports whether a rail's present connection is being replaced.
func (s *state) redialing(r *Rail) bool {
	lane := s.view.lane(r.ID)
	return lane.connected && lane.generation == r.redial.generation
}

// advanceRedial closes a connection that is being replaced, or asks the peer to, once this end has emptied it.
func (s *Set) advanceRedial(r *Rail) {
	switch d := &r.redial; {
	case !s.redialing(r) || !s.view.lane(r.ID).vacant:
	case d.closes:
		s.disconnect(r, errEmptied)
	default:
		if d.mayAsk(s.now) {
			s.emit(Send{&wire.Devices{Redial: &wire.Redial{Rail: uint32(r.ID), Generation: uint64(d.generation)}}})
		}
		s.steerAt.advance(d.askAt)
	}
}

// finishRedial makes the lane forget the slow connection once that has ended, so that its successor starts without a penalty.
func (s *Set) finishRedial(r *Rail) {
	if r.redial.generation != 0 && !s.redialing(r) {
		r.redial.end()
		s.emit(ResetLane{r.ID})
	}
}
