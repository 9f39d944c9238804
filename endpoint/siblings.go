package endpoint

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file runs several rails on one path. The opener adds them. Either end may find that one is slow, since only a sender knows the
// rate: it empties the connection and asks the peer to do the same and close it. The opener then dials again, from a new port.

// redial is the planned end of a connection.
//
// Owner: Endpoint.mu.
type redial struct {
	history paths.Sibling
	// generation is being replaced. closes is set if this end has to close it; otherwise the peer is asked to, next at askAt.
	generation wire.Generation
	closes     bool
	askAt      time.Duration
}

var errEmptied = errors.New("the connection was emptied and closed, to be replaced")

var errStraggler = errors.New("the connection is much slower than others on the same NICs")

// sampleSiblings is the timer for comparing siblings.
type sampleSiblings struct{ noLetter }

// siblings groups the rails by path. Called with the lock held.
func (e *Endpoint) siblings() (groups [][]*railRecord) {
	index := make(map[paths.Path]int)
	for r := range e.eachRail {
		i, known := index[r.path]
		if !known {
			i, index[r.path], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], r)
	}
	return groups
}

// addSiblings gives each path that is up its number of connections.
func (a *endpointActor) addSiblings(ctx actor.Context) {
	e := a.e
	var start []paths.Path
	var t *paths.Topology
	limited := false
	e.look(func() {
		if e.over() != nil || !slices.ContainsFunc(e.rails, func(r *railRecord) bool { return r != nil && r.use.policy.Connections > 1 }) {
			return
		}
		t = e.network.topology
		groups := e.siblings()
		room, share := paths.SiblingRails-len(slices.Concat(groups...)), paths.SiblingRails/len(groups)
		for _, group := range groups {
			if r := group[0]; e.hs.opener && !r.use.outOfService() && slices.ContainsFunc(group, e.isUp) {
				more := max(0, min(min(r.use.policy.Connections, share)-len(group), room-len(start)))
				start = append(start, slices.Repeat([]paths.Path{r.path}, more)...)
				limited = limited || len(group)+more < r.use.policy.Connections
			}
		}
	})
	if t == nil {
		return
	}
	if a.extend(ctx, t, start); limited {
		a.warn("fewer connections than configured", paths.Pair{}, errSiblingLimit)
	}
	if self := ctx.Self(); a.sampleTimer == nil {
		a.sampleTimer = time.AfterFunc(paths.SampleInterval, func() { e.root.Send(self, &sampleSiblings{}) })
	}
}

var errSiblingLimit = fmt.Errorf("extra connections are added only up to %d rails per peer", paths.SiblingRails)

// findStragglers begins to replace connections that have stayed slow.
func (e *Endpoint) findStragglers() {
	var events []rail.Event
	e.look(func() {
		for _, group := range e.siblings() {
			var histories []*paths.Sibling
			for _, r := range group {
				e.sample(r)
				histories = append(histories, &r.use.redial.history)
			}
			if i := paths.Straggler(histories); i >= 0 {
				r := group[i]
				e.beginRedial(r)
				events = append(events, rail.Event{Kind: rail.RailRedialed, Peer: e.address, Rail: r.id, Local: r.local, Remote: r.remote,
					Generation: r.use.redial.generation, Cause: errStraggler})
			}
		}
	})
	for _, event := range events {
		e.log.Info("redialing a slow connection", zap.Uint16("rail", uint16(event.Rail)), zap.String("local", event.Local))
		e.m.cfg.Events.Publish(event)
	}
}

// sample adds to a sibling's history. Called with the lock held.
func (e *Endpoint) sample(r *railRecord) {
	l, history := e.s.Lane(r.id), &r.use.redial.history
	settled := l.Up() && !l.OnProbation(e.m.now()) && !e.redialing(r)
	if l.Carries() {
		history.Sample(l.BytesOut, l.Rate, settled && l.Saturated())
	} else { // if a sibling carries data, the scheduler has set this one aside as slow or lossy
		history.Sample(l.BytesOut, 0, settled)
	}
}

// beginRedial begins to empty and close a rail's connection. Called with the lock held.
func (e *Endpoint) beginRedial(r *railRecord) {
	if d := &r.use.redial; !e.redialing(r) {
		d.generation, d.askAt, d.closes = e.s.Lane(r.id).Current().ID, 0, !e.s.Has(feature.Roles)
	}
}

// redialing reports whether a rail's connection is being replaced. Called with the lock held.
func (e *Endpoint) redialing(r *railRecord) bool {
	return e.connected(r.id) && e.s.Lane(r.id).Current().ID == r.use.redial.generation
}

// advanceRedial takes the next step once the connection is empty. It returns what to tell the peer, or nil. Called with the lock held.
func (e *Endpoint) advanceRedial(now time.Duration, r *railRecord) *wire.Devices {
	switch d := &r.use.redial; {
	case !e.redialing(r) || !e.vacant(r):
	case d.closes:
		e.disconnect(now, r, errEmptied)
	case now >= d.askAt: // a request is ignored if it overtakes the connection's handshake
		d.askAt = now + plannedRetry
		return &wire.Devices{Redial: &wire.Redial{Rail: uint32(r.id), Generation: uint64(d.generation)}}
	}
	return nil
}

func (e *Endpoint) hearRedial(m *wire.Redial) {
	fresh := false
	e.look(func() {
		r, g := e.record(wire.RailID(min(m.GetRail(), maxRails))), wire.Generation(m.GetGeneration())
		if r != nil && e.connected(r.id) && e.s.Lane(r.id).Current().ID == g {
			fresh = !e.redialing(r)
			r.use.redial.generation, r.use.redial.closes = g, true
		}
	})
	if fresh {
		e.root.Send(e.pid, &railsChanged{})
	}
}
