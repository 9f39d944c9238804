package rail

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/supervision"
)

// This file: the rail as its transports' supervisor.

var _ actor.SupervisorStrategy = (*railActor)(nil)

// HandleFailure implements actor.SupervisorStrategy: each failure of a transport comes here, once.
func (r *railActor) HandleFailure(system *actor.ActorSystem, sup actor.Supervisor, child *actor.PID,
	stats *actor.RestartStatistics, reason, message any) {
	c := r.find(child)
	if c == nil || r.stopping {
		r.logLateFailure(reason)
		return
	}
	r.sup, r.failed = sup, c
	strategy := r.strategies[0]
	if r.failed != r.current {
		// A candidate's failures do not end main's life: they have a record of their own.
		strategy = r.strategies[1]
	}
	r.markUpIfAttached()
	strategy.HandleFailure(system, sup, child, stats, reason, message)
	r.failed = nil
}

// catchUp takes up that main's connection had begun to carry work, where a failure has overtaken that news: supervision's
// messages pass all others. So each generation that took work has both its RailUp and its RailDown.
func (r *railActor) markUpIfAttached() {
	c := r.current
	if c != r.failed || c.live || !c.attempt.Load().wasAttached() {
		return
	}
	c.live = true
	r.markUp()
}

// arrangeSupervision makes the two strategies over the records that outlive this actor's restarts.
func (r *railActor) initStrategies() {
	for i, record := range []*supervision.Record{&r.persistent.history, &r.persistent.candidateHistory} {
		strategy, err := supervision.NewStrategy(supervision.StrategyConfig{
			Policy: supervision.PolicyFunc(r.decide),
			Now:    r.cfg.Clock,
			Record: record,
			Known: func(*actor.PID) supervision.Failure {
				return r.failed.attempt.Load().describe()
			},
			Reachable: func() bool { return r.persistent.reachable },
			Judge:     r.onDecision,
		})
		if err != nil {
			// Validate has seen to it that Policy and Clock are there.
			panic(err)
		}
		r.strategies[i] = strategy
	}
}

func (r *railActor) find(child *actor.PID) *transportChild {
	for _, c := range append([]*transportChild{r.current, r.candidate}, r.superseded...) {
		if c != nil && c.pid.Equal(child) {
			return c
		}
	}
	return nil
}

// decide asks the policy, and turns restarts that this rail cannot or need not do into reroutes, so that the
// supervisor's event tells what really happens.
func (r *railActor) decide(h supervision.History, f supervision.Failure, now time.Duration) supervision.Directive {
	c := r.failed
	d := r.cfg.Policy.Decide(h, f, now)
	if d.Action != supervision.Restart {
		return d
	}
	instead := ""
	switch {
	case c == r.current && r.candidate != nil:
		instead = "another connection replaces it"
	case c != r.current && c != r.candidate:
		instead = "a newer connection replaced it"
	case !r.cfg.Dials:
		instead = "the peer dials this rail"
	case !c.live:
		d.Delay = max(d.Delay, minRedialDelay)
	}
	if instead != "" {
		return supervision.Directive{Action: supervision.Reroute, Reason: d.Reason + "; " + instead}
	}
	return d
}

// ignore: a transport has failed while it was being stopped. That is no failure of the rail's, unless a bug shows.
func (r *railActor) logLateFailure(reason any) {
	f := supervision.Classify(reason, supervision.Failure{Local: r.cfg.Local, Remote: r.cfg.Remote})
	if f.Class == supervision.Bug {
		r.log.Error("panic in a stopping transport", zap.Error(f.Err), zap.Stack("stack"))
	}
}

// judge carries out what was decided about a transport's failure.
func (r *railActor) onDecision(_ actor.Supervisor, _ *actor.PID, f supervision.Failure, d supervision.Directive) {
	c := r.failed
	a := c.attempt.Load()
	a.end(&f)
	carried := c.live
	c.live = false
	r.persistent.restarts++
	r.persistent.lastFailure = &f
	r.logFailure(c, f, d)
	if c == r.current && carried {
		r.markDown(a, f)
	}
	r.notifyParent(&Broke{Rail: r.cfg.ID, Generation: a.generation, Carried: carried, Failure: f, Directive: d})
	r.applyDirective(c, f, d)
}

// report logs a failure: loudly where a connection was lost or a bug shows, quietly where a dial failed once more.
func (r *railActor) logFailure(c *transportChild, f supervision.Failure, d supervision.Directive) {
	fields := []zap.Field{
		zap.Uint64("generation", uint64(c.attempt.Load().generation)), zap.Stringer("class", f.Class),
		zap.Stringer("action", d.Action), zap.Duration("delay", d.Delay), zap.String("why", d.Reason),
		zap.Error(f.Err),
	}
	if f.Class == supervision.Bug {
		r.log.Error("panic in a transport", append(fields, zap.Stack("stack"))...)
		return
	}
	r.log.Debug("transport failed", fields...)
}

// fall ends main's life as the rail's generation.
func (r *railActor) markDown(a *attempt, f supervision.Failure) {
	if r.monitor.health != nil {
		r.persistent.caution = r.monitor.health.caution
	}
	r.monitor.stop()
	if r.settling != nil {
		r.settling.Stop()
	}
	r.persistent.downAt = r.cfg.Clock()
	r.setState(Down, f.Err)
	r.publish(Event{Kind: RailDown, Generation: a.generation, Cause: &f, Class: f.Class, InFlight: a.lostBytes()})
}

// carryOut does what the directive says with a failed carrier, which is suspended.
func (r *railActor) applyDirective(c *transportChild, f supervision.Failure, d supervision.Directive) {
	switch d.Action {
	case supervision.Restart:
		r.scheduleRedial(c, d.Delay)
	case supervision.Reroute:
		r.reroute(c)
	case supervision.Escalate:
		r.remove(c)
		r.notifyParent(&Escalated{Rail: r.cfg.ID, Failure: f})
	case supervision.Stop:
		fallthrough
	default:
		// An action that a user's policy invented: the safe reading is to give the rail up.
		r.giveUp(c, f)
	}
}

// set puts a failed carrier aside: for the one that takes its place, for the peer's next dial, or for a hint.
func (r *railActor) reroute(c *transportChild) {
	if c == r.current && r.candidate == nil && r.cfg.Dials {
		c.cancelRedial()
		c.waiting, c.untilHint = true, true
		return
	}
	promote := c == r.current && r.candidate != nil
	r.remove(c)
	if promote {
		r.promote()
	}
}

// giveUp: the rail is over for the endpoint's life, unless it was only a candidate that failed.
func (r *railActor) giveUp(c *transportChild, f supervision.Failure) {
	wasCurrent := c == r.current
	r.remove(c)
	if !wasCurrent {
		return
	}
	if r.candidate != nil {
		candidate := r.candidate
		r.candidate = nil
		r.drop(candidate)
	}
	r.persistent.gaveUp = true
	r.log.Warn("rail stopped by the supervision policy", zap.Error(f.Err))
	r.publish(Event{Kind: RailGaveUp, Generation: c.attempt.Load().generation, Cause: &f, Class: f.Class})
	r.notifyParent(&GaveUp{Rail: r.cfg.ID, Failure: f})
}

// remove stops a failed carrier and forgets it. A stopped child must never be restarted: it would rise as a ghost.
func (r *railActor) remove(c *transportChild) {
	c.cancelRedial()
	r.sup.StopChildren(c.pid)
	switch c {
	case r.current:
		r.current = nil
	case r.candidate:
		r.candidate = nil
	default:
		for i, superseded := range r.superseded {
			if superseded == c {
				r.superseded = append(r.superseded[:i], r.superseded[i+1:]...)
				break
			}
		}
	}
}
