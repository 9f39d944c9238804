package rail

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/supervision"
)

var _ actor.SupervisorStrategy = (*railActor)(nil)

// HandleFailure implements actor.SupervisorStrategy. It is called once for each failure of a transport.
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
		// A candidate's failure says nothing about the current connection, so it has its own history.
		strategy = r.strategies[1]
	}
	r.markUpIfAttached()
	strategy.HandleFailure(system, sup, child, stats, reason, message)
	r.failed = nil
}

// markUpIfAttached handles a failure that has overtaken transportAttached, as system messages can. Otherwise a generation that carried
// traffic would publish neither RailUp nor RailDown.
func (r *railActor) markUpIfAttached() {
	c := r.current
	if c != r.failed || c.live || !c.attempt.Load().wasAttached() {
		return
	}
	c.live = true
	r.markUp()
}

// initStrategies builds both strategies on the persistent failure histories.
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
			// Config.Validate guarantees Policy and Clock.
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

// decide consults the policy. It turns a Restart that is impossible or unnecessary into Reroute, so that the SupervisorEvent reports what
// really happens.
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

// logLateFailure handles the failure of a transport that is already being stopped. Only a panic is worth logging then.
func (r *railActor) logLateFailure(reason any) {
	f := supervision.Classify(reason, supervision.Failure{Local: r.cfg.Local, Remote: r.cfg.Remote})
	if f.Class == supervision.Bug {
		r.log.Error("panic in a stopping transport", zap.Error(f.Err), zap.Stack("stack"))
	}
}

// onDecision records a transport's failure, reports it to the endpoint, and applies the policy's directive.
func (r *railActor) onDecision(_ actor.Supervisor, _ *actor.PID, f supervision.Failure, d supervision.Directive) {
	c := r.failed
	a := c.attempt.Load()
	a.end(&f)
	carried := c.live
	c.live = false
	r.persistent.lastFailure = &f
	r.logFailure(c, f, d)
	if c == r.current && carried {
		r.markDown(a, f)
	}
	r.notifyParent(&Broke{Rail: r.cfg.ID, Generation: a.generation, Carried: carried, Failure: f, Directive: d})
	r.applyDirective(c, f, d)
}

// logFailure logs a panic as an error, and other failures at debug level, since a dead path fails on every redial.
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

// markDown stops monitoring the current connection, and publishes its loss.
func (r *railActor) markDown(a *attempt, f supervision.Failure) {
	if r.monitor.health != nil {
		r.persistent.caution = r.monitor.health.caution
	}
	r.monitor.stop()
	r.persistent.downAt = r.cfg.Clock()
	r.setState(Down, f.Err)
	r.publish(Event{Kind: RailDown, Generation: a.generation, Cause: &f, Class: f.Class, InFlight: a.lostBytes()})
}

// applyDirective restarts, parks or stops a failed child, which is suspended until then.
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
		// A custom policy may return an unknown action. Stopping the rail is the safe response.
		r.giveUp(c, f)
	}
}

// reroute leaves a failed child down. If the rail has no other way to reconnect, the child is kept for a LinkHint or Connect. Otherwise
// the candidate or the peer's next dial replaces it.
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

// giveUp stops the rail for the rest of the session. If only a candidate failed, it stops just that.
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

// remove stops a failed child and forgets it. It must never be restarted afterwards: protoactor would revive it as an orphan.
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
