package sched

import "time"

const (
	// proofs is how many full-size probes a returning path must deliver.
	proofs = 3
	// A path's weight grows from rampStart to 1 within rampTime.
	rampStart = 0.1
	rampTime  = 250 * time.Millisecond
	// A weight changes only at a Review, so a ramp asks for rampSteps of them.
	rampSteps = 5
	// maxWait keeps a whole probation within five seconds.
	maxWait = 5*time.Second - rampTime
	// The wait doubles with each failure. maxDoublings take it past maxWait, and many more would overflow it.
	maxDoublings = 5
	// A flapping path waits outlastFactor times as long as its last connection lived, so that it fails again before it gets data.
	outlastFactor = 1.5
	// A path that fails with data waiting may only have slowed down, so its rate is divided by failureCut to resume with smaller chunks.
	failureCut = 2
	// flapMemory is how long a connection or an outage must last for earlier failures to be forgotten.
	flapMemory = time.Minute
	// realOutage is longer than a healthy path needs to reconnect.
	realOutage = 2 * time.Second
	// stuckAfter is how long a connection must have lasted for its lost probe to suggest an MTU problem.
	stuckAfter = 100 * time.Millisecond
	// blackHoleAfter such connections in a row mean an MTU problem, since one may have met an ordinary outage.
	blackHoleAfter = 2
)

// probation keeps data off a returning path until it has delivered probes, and has stayed up for longer the more often it failed.
type probation struct {
	flaps    int
	stuck    int // connections in a row that passed the handshake, but nothing large
	joinedAt time.Duration
	failedAt time.Duration
	wait     time.Duration
	unproven bool
	open     bool          // the end of the probation has not been announced yet
	passed   int           // probes that this connection has delivered
	rampAt   time.Duration // 0: never on probation
}

func (t *probation) weight(now time.Duration) float64 {
	switch {
	case t.unproven || now < t.rampAt:
		return 0
	case t.rampAt == 0:
		return 1
	default:
		return min(rampStart+(1-rampStart)*float64(now-t.rampAt)/float64(rampTime), 1)
	}
}

func (t *probation) blackHole() bool { return t.stuck >= blackHoleAfter }

// probeAt returns when the proof may start. In a black hole each attempt costs the connection, so attempts are spaced out.
func (t *probation) probeAt() time.Duration {
	if t.blackHole() {
		return t.joinedAt + t.wait
	}
	return t.joinedAt
}

// next returns when the path needs a Review, or 0.
func (t *probation) next(now time.Duration) time.Duration {
	switch {
	case t.unproven && now < t.probeAt():
		return t.probeAt()
	case t.unproven || t.weight(now) == 1:
		return 0
	default:
		return max(t.rampAt, min(now+rampTime/rampSteps, t.rampAt+rampTime))
	}
}

// shortenProbation ends the wait and the ramp of a proven path if the load is better off with it even if it fails again: its stalls
// already allow for that, the lead is degraded, or it would still deliver the load clearly sooner than all carriers together.
func (s *Scheduler) shortenProbation(now time.Duration) {
	for _, p := range s.paths {
		if !p.Up || p.trial.unproven || !p.OnProbation(now) {
			continue
		}
		others := 0.0
		for _, q := range s.carriers {
			if q != p && q.Up {
				others += q.known()
			}
		}
		load, rate := s.demand.peak, min(p.evidence.shown, failureCut*p.known()) // as it was before the failure
		failsAnyway := p.stall() >= timeout
		needed := others > 0 && (s.lead.degraded.holds || (timeout+load/rate)*clearGain < load/others)
		if failsAnyway || needed {
			p.trial.rampAt = max(now-rampTime, 1)
		}
	}
}

// OnProbation reports whether the path has failed, and has not yet returned and finished its ramp.
func (p *Path) OnProbation(now time.Duration) bool { return p.trial.weight(now) < 1 }

// Steady reports whether the path has had no failure in the last minute that may have been a false alarm.
func (p *Path) Steady(now time.Duration) bool {
	t := &p.trial
	return t.flaps == 0 || now-t.joinedAt > flapMemory || t.joinedAt-t.failedAt > realOutage
}

// ProbationEnded reports, once for each probation, that it is over. Deadline asks for a Review at that moment.
func (p *Path) ProbationEnded(now time.Duration) bool {
	ended := p.trial.open && !p.OnProbation(now)
	p.trial.open = p.trial.open && !ended
	return ended
}

// Joined records a new connection.
func (p *Path) Joined(now time.Duration) {
	t := &p.trial
	if now-t.failedAt > flapMemory {
		t.flaps, t.wait = min(t.flaps, 1), 0
	}
	t.joinedAt, t.unproven, t.passed = now, t.flaps > 0, 0
	p.probe = prober{traffic: p.s.traffic, sent: p.s.sent, acked: p.acked}
	p.rate.busy, p.rate.bytes, p.rate.area, p.allowance, p.transit = 0, 0, 0, 0, transitEstimate{}
}

// Failed records the end of the connection. It reports whether the path passes small packets but drops large ones.
func (p *Path) Failed(now time.Duration) (blackHole bool) {
	t := &p.trial
	lived, large := now-t.joinedAt, p.backlog() >= ProbeSize
	passedNothing := t.unproven && t.passed == 0
	triedLarge := p.Probing() || large
	if passedNothing && triedLarge && lived >= stuckAfter {
		t.stuck++
	}
	if large && now-p.rate.since >= stuckAfter {
		p.rate.value /= failureCut
	}
	if lived > flapMemory {
		t.flaps = 0
	}
	t.wait = rampTime<<min(t.flaps, maxDoublings) - rampTime
	if t.flaps > 0 && lived < maxWait {
		t.wait = max(t.wait, scale(lived, outlastFactor))
	}
	t.wait = min(t.wait, maxWait)
	t.flaps, t.failedAt = t.flaps+1, now
	t.unproven, t.open = true, true
	p.probe, p.mark = prober{}, 0
	return t.blackHole()
}
