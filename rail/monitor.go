package rail

import (
	"time"

	"go.uber.org/zap"
)

// overGrace is how long a generation that the session has ended may wait for the session's Retire, which knows the cause.
const retireGrace = 100 * time.Millisecond

// watch is a rail's eye on main's health. It lives from rise to fall.
//
// Owner: the rail actor. Invariant: line is nil exactly while nothing is watched, and then no tick is in force.
type monitor struct {
	health  *Health
	attempt *attempt
	timer   *time.Timer
	// round tells the tick in force from older ones that are still in the mailbox.
	seq uint64
	// cause is set while the lane is suspect.
	cause error
	// over: the session did not know the generation at the last look.
	missing bool
}

func (w *monitor) start(r *railActor, a *attempt) {
	w.stop()
	w.health, w.attempt = NewHealth(r.cfg.Health, r.cfg.Clock()), a
	w.health.caution = r.persistent.caution
	if c, ok := a.connection().(KeptAlive); ok {
		w.health.keepalive = c.KeepAlive(w.health.cfg.IdleBeat)
	}
}

func (w *monitor) stop() {
	w.seq++
	if w.timer != nil {
		w.timer.Stop()
	}
	w.health, w.attempt, w.timer, w.cause, w.missing = nil, nil, nil, nil, false
}

// schedule makes the next tick the one in force.
func (r *railActor) scheduleCheck(d time.Duration) {
	r.monitor.seq++
	if r.monitor.timer != nil {
		r.monitor.timer.Stop()
	}
	r.monitor.timer = r.after(d, &healthCheckDue{owner: r, seq: r.monitor.seq})
}

// look asks the health machine about main, and does what it says.
func (r *railActor) checkHealth() {
	a := r.monitor.attempt
	if a == nil || a.hasEnded() {
		return
	}
	v, known := r.cfg.Joiner.Vitals(r.cfg.ID, a.generation)
	if !known {
		if r.monitor.missing {
			r.fail(r.current, errRetired)
			return
		}
		r.monitor.missing = true
		r.scheduleCheck(retireGrace)
		return
	}
	r.monitor.missing = false
	now := r.cfg.Clock()
	result := r.monitor.health.Assess(now, v)
	r.scheduleCheck(result.Next - now)
	if result.SendBeat {
		r.cfg.Joiner.Beat(r.cfg.ID, a.generation)
	}
	switch {
	case result.Verdict == Unhealthy && r.state != Suspect:
		r.suspect(a, result.Cause)
	case result.Verdict == Healthy && r.state == Suspect:
		r.trust(a, v.Probation)
	}
}

// probationPoll is how often a rail asks whether the session still has it on probation.
const probationPoll = 25 * time.Millisecond

func (r *railActor) endProbation() {
	generation := r.current.attempt.Load().generation
	if v, _ := r.cfg.Joiner.Vitals(r.cfg.ID, generation); v.Probation {
		r.extendProbation()
		return
	}
	r.setState(Up, nil)
	r.publish(Event{Kind: RailUp, Generation: generation})
}

func (r *railActor) extendProbation() {
	r.settleRound++
	r.settling = r.after(probationPoll, &settled{owner: r, seq: r.settleRound})
}

// probe makes the next beat due now.
func (r *railActor) probe() {
	if r.monitor.attempt != nil {
		r.monitor.health.Urge()
		r.checkHealth()
	}
}

// unheard suspects the rail on the peer's word. By itself an end that still receives waits four times as long.
func (r *railActor) onPeerHearsNothing() {
	if r.monitor.attempt != nil {
		r.monitor.health.suspect(r.cfg.Clock(), Unheard)
		r.probe()
	}
}

func (r *railActor) suspect(a *attempt, cause error) {
	r.monitor.cause = cause
	r.setState(Suspect, cause)
	r.publish(Event{Kind: RailSuspect, Generation: a.generation, Cause: cause})
	r.cfg.Joiner.Suspect(r.cfg.ID, a.generation, cause)
}

// trust takes a suspicion back; the candidate that it called for goes.
func (r *railActor) trust(a *attempt, probation bool) {
	r.monitor.cause = nil
	state := Up
	if r.ramp.Weight(r.cfg.Clock()) < 1 {
		state = Probation
	} else if probation {
		state = Probation
		r.extendProbation()
	}
	r.setState(state, nil)
	r.publish(Event{Kind: RailTrusted, Generation: a.generation})
	if r.candidate != nil && r.candidate.accepted == nil && !r.candidate.live {
		r.log.Debug("replacement connection dropped", zap.Uint64("generation", uint64(r.candidate.attempt.Load().generation)))
		candidate := r.candidate
		r.candidate = nil
		r.drop(candidate)
	}
	r.cfg.Joiner.Trust(r.cfg.ID, a.generation)
}
