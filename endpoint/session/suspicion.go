package session

import "time"

// suspicion decides when a silent connection is given up (rule 6). Silence alone is not enough, because the peer may merely be paused.
// Another lane must first answer something sent since the suspicion began, which makes that lane a witness that the peer is running.
// The suspect then has a grace period to make progress, which is extended while a late process explains its silence (lateness.go).
//
// Invariant: graceEnd is 0 unless active.
type suspicion struct {
	active      bool
	since       time.Duration
	cause       error
	silentSince time.Duration // since when an answer has been awaited without any progress
	allSilent   bool          // at some point since then, no lane at all was heard
	graceEnd    time.Duration // 0 until there is a witness
	baseline    progress      // what the suspect must exceed to survive the grace period
	outage      time.Duration // of all lanes, if another one has ended it
}

// progress is a snapshot of the counters that grow while a connection works.
type progress struct {
	ackedBytes, inFlight uint64
	answered, delivering time.Duration
}

func (g *Generation) progress() progress {
	return progress{ackedBytes: g.out.ackedBytes, inFlight: g.out.inFlight, answered: g.health.answered, delivering: g.health.deliveringAt}
}

// exceeds reports whether the connection has worked since the earlier snapshot. While data is in flight only acknowledged bytes count,
// because a path may pass small pings and drop everything larger.
func (p progress) exceeds(earlier progress) bool {
	return p.ackedBytes > earlier.ackedBytes || p.delivering > earlier.delivering || p.inFlight == 0 && p.answered > earlier.answered
}

func (u *suspicion) raise(now, silentSince time.Duration, cause error, current progress) {
	*u = suspicion{active: true, since: now, silentSince: silentSince, cause: cause, baseline: current}
}

func (u *suspicion) lift() { *u = suspicion{} }

// noteTotalSilence records that every lane is silent, which points to a paused peer and not to a failed path.
func (u *suspicion) noteTotalSilence() { u.allSilent = u.active }

// noteOutage records how long that silence has held up traffic.
func (u *suspicion) noteOutage(waited time.Duration) {
	if u.active {
		u.outage = waited
	}
}

// needsWitness reports whether the generation is suspect and its grace period has not begun.
func (u *suspicion) needsWitness() bool { return u.active && u.graceEnd == 0 }

// witness starts the grace period if another lane has had an answer to something that it sent at sentAt, and reports whether it did.
// After total silence the period is longer, because a peer that resumes answers on one lane before the others.
func (u *suspicion) witness(now, sentAt time.Duration, cfg *Config) bool {
	if sentAt < u.since {
		return false
	}
	u.graceEnd = now + cfg.WitnessWait
	if u.allSilent {
		u.graceEnd = now + cfg.StallWait
	}
	return true
}

// expire reports whether the grace period has ended without progress. A suspect that did make progress stays suspect until the
// owner calls Trust or the next witness starts another period.
func (u *suspicion) expire(now time.Duration, current progress) bool {
	if u.graceEnd == 0 || u.graceEnd > now {
		return false
	}
	u.graceEnd = 0
	if current.exceeds(u.baseline) {
		u.baseline, u.silentSince = current, now
		return false
	}
	return true
}

func (u *suspicion) extend(until time.Duration) { u.graceEnd = until }

// judge fences a suspect whose grace period has ended without progress, unless lateness or a queue explains that.
func (g *Generation) judge() {
	s := g.s
	if !g.suspicion.expire(s.now, g.progress()) {
		return
	}
	if g.explainedBy(g.witnessLateness()) || g.queued() {
		g.suspicion.extend(s.now + s.cfg.WitnessWait)
		return
	}
	g.fence(g.suspicion.cause)
}

// Suspect stops giving the generation new work, and pings the other lanes. If one of them answers and the suspect makes no progress within
// Config.WitnessWait, it is fenced (rule 6). The wait is Config.StallWait if all lanes were silent. If no lane answers, it stays suspect.
func (s *Session) Suspect(now time.Duration, g *Generation, cause error) {
	s.now = now
	if g.life.fenced() || g.suspicion.active {
		return
	}
	g.suspicion.raise(now, g.health.silentSince(now), cause, g.progress())
	s.lanes.updateSilence()
	for other := range s.lanes.live() {
		if other != g {
			other.health.requestPing()
			other.wake()
		}
	}
	s.lanes.steer()
}

// Trust undoes Suspect, unless the generation has been fenced meanwhile.
func (s *Session) Trust(now time.Duration, g *Generation) {
	s.now = now
	if !g.Suspect() {
		return
	}
	g.suspicion.lift()
	s.lanes.updateSilence()
	if g.life.up() {
		s.fx.add(Effect{Kind: LaneUp, Gen: g})
		s.lanes.steer()
		g.wake()
	}
}

// findWitnesses starts the grace period of each suspect for which a working lane has become a witness.
func (t *laneSet) findWitnesses() {
	s := t.s
	for g := range t.live() {
		if !g.suspicion.needsWitness() {
			continue
		}
		for other := range t.live() {
			if other.Usable() && g.suspicion.witness(s.now, other.health.answered, &s.cfg) {
				s.fx.noteDeadline()
				break
			}
		}
	}
}

// Revived reports whether a suspect connection has worked in both directions since a moment at which it had the given vitals. If so,
// a candidate must not replace it (rule 6). Hearing the peer is not enough: after an outage TCP may resume one direction at once and
// leave the other in retransmission backoff for as long again.
func (g *Generation) Revived(since time.Duration, then Vitals) bool {
	now := g.Vitals()
	return !g.Fenced() && now.Heard > since && (!g.Suspect() || now.Answered > then.Answered || now.AckedBytes > then.AckedBytes)
}
