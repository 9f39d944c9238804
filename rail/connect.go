package rail

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/wire"
)

// This file: which carrier a rail has, and how one takes another's place.

const (
	// rejoinMax is the longest wait for the next try while the peer is reachable on another rail.
	maxRedialDelay = time.Second
	// renewAfter: a dial older than this when the card's link comes up was sent into the void.
	staleDialAge = 20 * time.Millisecond
	// redialMin keeps a policy that always says "at once" from spinning over a dial that fails at once.
	minRedialDelay = time.Millisecond
)

// spawn makes a transport for a line. accepted is nil where it is to dial.
func (r *railActor) spawn(ctx actor.Context, a *attempt, accepted Link) *transportChild {
	c := &transportChild{accepted: accepted, startedAt: r.cfg.Clock()}
	c.attempt.Store(a)
	props := actor.PropsFromProducer(
		func() actor.Actor { return &transport{cfg: r.cfg, child: c} },
		actor.WithDispatcher(actor.NewSynchronizedDispatcher(throughput)),
	)
	if r.cfg.TransportProps != nil {
		props = r.cfg.TransportProps(props)
	}
	c.pid = ctx.SpawnPrefix(props, "transport-")
	return c
}

func (r *railActor) nextAttempt() *attempt {
	return newAttempt(r.cfg, r.cfg.Joiner.NextGeneration(r.cfg.ID))
}

// connect dials now where the rail has no connection, and is not at it.
func (r *railActor) connect(ctx actor.Context) {
	switch {
	case r.persistent.gaveUp || !r.cfg.Dials:
	case r.current == nil:
		r.current = r.spawn(ctx, r.nextAttempt(), nil)
	case r.current.waiting:
		r.redial(r.current)
	}
}

// dialBeside dials a candidate and keeps the silent connection: which of them lives is for Join to find out.
func (r *railActor) dialBeside(ctx actor.Context) {
	switch {
	case r.current == nil || r.current.waiting:
		r.connect(ctx)
	case r.persistent.gaveUp || !r.cfg.Dials || !r.current.live:
	case r.candidate == nil:
		r.candidate = r.spawn(ctx, r.nextAttempt(), nil)
	case r.candidate.waiting:
		r.redial(r.candidate)
	}
}

// accept takes a connection that the peer dialed. The session has fenced the older ones already.
func (r *railActor) accept(ctx actor.Context, m *Accepted) {
	if (m.Local != "" && m.Local != r.cfg.Local) || (m.Remote != "" && m.Remote != r.cfg.Remote) {
		r.rename(m.Local, m.Remote)
	}
	a := acceptedAttempt(r.cfg, m)
	if r.persistent.gaveUp || m.Generation <= r.newest() {
		a.end(a.failure(ErrSuperseded))
		return
	}
	switch {
	case r.current == nil:
		r.current = r.spawn(ctx, a, m.Link)
	case r.current.waiting:
		r.drop(r.current)
		r.current = r.spawn(ctx, a, m.Link)
	default:
		if r.candidate != nil {
			r.supersede(r.candidate)
		}
		r.candidate = r.spawn(ctx, a, m.Link)
	}
}

// newest is the highest generation that carries, or is about to.
func (r *railActor) newest() wire.Generation {
	var g wire.Generation
	for _, c := range []*transportChild{r.current, r.candidate} {
		if c != nil && (c.live || c.accepted != nil) {
			g = max(g, c.attempt.Load().generation)
		}
	}
	return g
}

// carrying: a transport has attached its line. It takes main's place if it was a candidate.
func (r *railActor) onAttached(a *attempt) {
	if a.hasEnded() {
		return
	}
	switch {
	case r.current != nil && r.current.attempt.Load() == a:
		r.current.live = true
		r.markUp()
	case r.candidate != nil && r.candidate.attempt.Load() == a:
		r.candidate.live = true
		// The old one's failure, when judged, gives its place to the new one.
		r.fail(r.current, ErrSuperseded)
	}
}

// promote gives the candidate main's place.
func (r *railActor) promote() {
	r.current, r.candidate = r.candidate, nil
	if r.current.live {
		r.markUp()
	}
}

// onlyLate: a rail that was given up for its silence and was back sooner had nothing, but machines that are busy.
const falseAlarmOutage = time.Second

// rise begins main's life as the rail's generation.
func (r *railActor) markUp() {
	now := r.cfg.Clock()
	a := r.current.attempt.Load()
	h := r.persistent.history.Up(now)
	joined := &Joined{Rail: r.cfg.ID, Generation: a.generation, Rejoined: r.persistent.everUp}
	event := Event{Kind: RailUp, Generation: a.generation}
	state := Up
	r.ramp = Ramp{}
	if joined.Rejoined {
		joined.Outage = now - r.persistent.downAt
		event.Kind, event.Outage = RailRejoined, joined.Outage
		var silence *SilenceError
		if joined.Outage < falseAlarmOutage && errors.As(r.persistent.lastFailure, &silence) && silence.Symptom != NoCarrier {
			r.persistent.caution = r.persistent.caution.afterFalseAlarm(now)
		}
		if d := r.cfg.Probation(h); d > 0 {
			state, r.ramp = Probation, Ramp{From: now, For: d}
			r.settleRound++
			r.settling = r.after(d, &settled{owner: r, seq: r.settleRound})
		}
	}
	joined.Ramp = r.ramp
	r.persistent.everUp, r.persistent.lastFailure = true, nil
	if r.neverUpTimer != nil {
		r.neverUpTimer.Stop()
	}
	r.setState(state, nil)
	r.publish(event)
	r.notifyParent(joined)
	r.monitor.start(r, a)
	r.checkHealth()
}

// retire: the session has fenced a generation; its transport fails with the session's cause.
func (r *railActor) retire(m *Retire) {
	cause := m.Cause
	if cause == nil {
		cause = errRetired
	}
	for _, c := range []*transportChild{r.current, r.candidate} {
		if c != nil && !c.waiting && c.attempt.Load().generation == m.Generation {
			c.attempt.Load().setLostBytes(m.InFlight)
			r.fail(c, cause)
			return
		}
	}
	r.log.Debug("ignoring retire for a closed generation", zap.Uint64("generation", uint64(m.Generation)))
}

// fail ends a carrier's line at once, and lets its transport fail, so that the failure takes the one way of all.
func (r *railActor) fail(c *transportChild, cause error) {
	a := c.attempt.Load()
	f := a.failure(cause)
	a.end(f)
	r.system.Root.Send(c.pid, &fail{attempt: a, failure: f})
}

// leave takes the candidate out of the rail, for a newer one; its failure is still to come.
func (r *railActor) supersede(c *transportChild) {
	r.candidate = nil
	if c.waiting {
		r.drop(c)
		return
	}
	r.superseded = append(r.superseded, c)
	r.fail(c, ErrSuperseded)
}

// drop stops a carrier that nobody needs. It is no failure.
func (r *railActor) drop(c *transportChild) {
	c.cancelRedial()
	a := c.attempt.Load()
	a.end(a.failure(ErrNotNeeded))
	r.system.Root.Stop(c.pid)
}

// withdrawn: Join found that the older connection has answered.
func (r *railActor) onNotNeeded(a *attempt) {
	switch {
	case r.candidate != nil && r.candidate.attempt.Load() == a:
		r.drop(r.candidate)
		r.candidate = nil
	case r.current != nil && r.current.attempt.Load() == a:
		// The older one has died meanwhile and this one was promoted: it has to dial again.
		r.fail(r.current, ErrNotNeeded)
	}
}

// wait leaves a failed carrier suspended until its next life.
func (r *railActor) scheduleRedial(c *transportChild, delay time.Duration) {
	c.cancelRedial()
	c.waiting, c.untilHint = true, false
	c.due = r.cfg.Clock() + delay
	if delay <= 0 {
		r.redial(c)
		return
	}
	c.timer = r.after(delay, &redialDue{owner: r, child: c, seq: c.seq})
}

// retry: a waiting carrier's time has come. A candidate's place is beside a suspect connection only.
func (r *railActor) redialIfNeeded(c *transportChild) {
	if c == r.candidate && r.state != Suspect {
		r.candidate = nil
		r.drop(c)
		return
	}
	r.redial(c)
}

// again begins a waiting carrier's next life, with a new generation.
func (r *railActor) redial(c *transportChild) {
	if !c.waiting || (c != r.current && c != r.candidate) {
		return
	}
	c.cancelRedial()
	c.waiting, c.untilHint, c.accepted = false, false, nil
	c.startedAt = r.cfg.Clock()
	c.attempt.Store(r.nextAttempt())
	r.sup.RestartChildren(c.pid)
}

// hint: the card's link changed. Up: try at once. Down: suspect it, until something is answered.
func (r *railActor) linkChanged(ctx actor.Context, up bool) {
	c := r.current
	switch {
	case c == nil:
		if up && r.persistent.connectRequested {
			r.connect(ctx)
		}
	case c.live && up:
		r.probe()
	case c.live:
		r.monitor.health.Accuse(r.cfg.Clock())
		r.checkHealth()
	case up && c.waiting:
		r.redial(c)
	case up && c.accepted == nil && r.cfg.Clock()-c.startedAt >= staleDialAge:
		r.restartDial(c)
	}
}

// renew replaces a dial in progress by a new one. Nothing has failed: the card was not there when it began.
func (r *railActor) restartDial(c *transportChild) {
	old := c.attempt.Load()
	old.end(old.failure(ErrStopped))
	a := r.nextAttempt()
	c.startedAt = r.cfg.Clock()
	c.attempt.Store(a)
	r.system.Root.Send(c.pid, &dialRestarted{attempt: a})
}

// reachable shortens a long wait when another rail has shown that the peer lives.
func (r *railActor) setReachable(yes bool) {
	r.persistent.reachable = yes
	c := r.current
	if !yes || c == nil || !c.waiting || c.untilHint || c.due-r.cfg.Clock() <= maxRedialDelay {
		return
	}
	r.scheduleRedial(c, maxRedialDelay)
}
