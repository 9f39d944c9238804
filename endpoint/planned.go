package endpoint

import (
	"time"

	"railyard/rail"
	"railyard/supervision"
	"railyard/wire"
)

// This file keeps the planned loss of a connection from counting as a failure: in events, in counters and in the supervision policy.

// notePlanned records whether the loss of a rail's connection would be planned. Called with the lock held.
func (e *Endpoint) notePlanned(r *railRecord) {
	switch s, l := &e.steering, e.s.Lane(r.id); {
	case !e.connected(r.id):
	case r.use.outOfService() || e.redialing(r):
		if s.planned == nil {
			s.planned = make(map[wire.RailID]wire.Generation)
		}
		s.planned[r.id] = l.Current().ID
	case l.Up() && s.planned[r.id] == l.Current().ID:
		delete(s.planned, r.id)
	}
}

// planned reports whether trouble with a generation is expected. Called with the lock held.
func (e *Endpoint) planned(id wire.RailID, g wire.Generation) bool {
	r := e.record(id)
	return r != nil && r.use.outOfService() || g != 0 && e.steering.planned[id] == g
}

// publishRail publishes a rail's event, unless it is about a planned loss. The return from such a loss is a plain RailUp.
func (e *Endpoint) publishRail(event rail.Event) {
	e.mu.Lock()
	hide, r := false, e.record(event.Rail)
	switch event.Kind {
	case rail.RailSuspect, rail.RailTrusted, rail.RailNeverUp, rail.RailRetired:
		hide = e.planned(event.Rail, event.Generation)
	case rail.RailDown:
		if hide = e.planned(event.Rail, event.Generation); r != nil {
			r.use.lossHidden = hide
		}
	case rail.RailRejoined:
		if r != nil && r.use.lossHidden {
			event.Kind, event.Outage = rail.RailUp, 0
		}
	default:
	}
	e.mu.Unlock()
	if !hide {
		e.m.cfg.Events.Publish(event)
	}
}

// plannedRetry is the delay between the dials of a rail that is out of service.
const plannedRetry = 250 * time.Millisecond

// railPolicy returns the supervision policy of one rail.
func (e *Endpoint) railPolicy(id wire.RailID) supervision.Policy {
	return supervision.PolicyFunc(func(h supervision.History, f supervision.Failure, now time.Duration) supervision.Directive {
		e.mu.Lock()
		planned := e.planned(id, wire.Generation(f.Generation))
		e.mu.Unlock()
		if planned && (f.Class == supervision.Transient || f.Class == supervision.Path) {
			return supervision.Directive{Action: supervision.Restart, Delay: plannedRetry, Reason: "the loss was planned"}
		}
		return e.policy.Decide(h, f, now)
	})
}
