package session

import (
	"time"

	"railyard/internal/feature"
)

const (
	// minAckSlack is the least variation that a round trip is allowed. Timers and schedulers of healthy hosts are late by less.
	minAckSlack = 6 * time.Millisecond
	// maxAckSlack bounds the allowed variation, beyond one more round trip. A single retransmission timeout would otherwise excuse
	// the next one.
	maxAckSlack = 16 * time.Millisecond
	// A pause is unusual once it is unusualPause times as long as any recent delay of a ping.
	unusualPause = 2
)

// ackWait notices that a generation is late: it has messages, and its Acks have stopped (rule 31). A slow path whose Acks keep coming
// is not late. Only the choice of a lane for small batches depends on this, and neither the failure detector nor the scheduler.
//
// Invariant: while late is set, the generation has unacknowledged messages, so an Ack or its retirement follows.
type ackWait struct {
	since   time.Duration // the latest Ack, or the assignment that ended a time without messages
	checkAt time.Duration // 0: no timer runs
	askedAt time.Duration // when the other lanes were last pinged for a witness
	asked   int           // how often, during this silence
	sparse  bool          // that assignment followed a pause
	late    bool
	// missingBytes is the value of Lane.BytesIn from which the peer's batches arrive again, after a copy has overtaken one.
	missingBytes uint64
}

// late reports whether small batches should avoid the generation.
func (g *Generation) late() bool { return g.wait.late || g.lane.BytesIn < g.wait.missingBytes }

// ackPatience returns how long the lane's Acks may pause.
func (l *Lane) ackPatience() time.Duration {
	trip := l.path.RoundTrip()
	if g := l.current; g.gauged() > 0 { // beside bulk, only the gauge sees a round trip that has grown
		trip = max(trip, g.gauge.delay)
	}
	slack := min(max(l.RoundTrip+4*l.Jitter-trip, minAckSlack), trip+maxAckSlack)
	return trip + slack + l.s.cfg.AckDelay + l.current.gauge.back.delay()
}

// expect must be called before a segment is assigned to g.
func (w *ackWait) expect(g *Generation) {
	s := g.s
	if g.out.messages == 0 {
		w.since, w.sparse = s.now, s.now-w.since > s.cfg.AckDelay
	}
	if w.checkAt == 0 && s.channels.rails() > 1 && s.Has(feature.Copies) {
		w.checkAt = s.now + g.lane.ackPatience()
		s.fx.noteDeadline()
	}
}

// acked records progress. Under steady traffic the timer keeps running, which is cheaper than moving it for each request.
func (w *ackWait) acked(g *Generation) {
	s := g.s
	switch {
	case w.late: // its checks have become rare
		w.checkAt = s.now + g.lane.ackPatience()
		s.fx.noteDeadline()
	case w.sparse && w.checkAt != 0 && g.out.messages == 0:
		w.checkAt = 0
		s.fx.noteDeadline()
	}
	w.since, w.late = s.now, false
}

// noteOvertaken records that the copy of a batch has arrived before its original on g.
func (w *ackWait) noteOvertaken(g *Generation) { w.missingBytes = g.lane.BytesIn + 1 }

// expire reports whether a check is due and finds g late. Checks continue then, because a copy may have to wait for a lane.
func (w *ackWait) expire(g *Generation) bool {
	now := g.s.now
	if w.checkAt == 0 || w.checkAt > now {
		return false
	}
	if g.out.messages == 0 {
		w.checkAt = 0
		return false
	}
	patience := g.lane.ackPatience()
	if g.lane.path.RoundTrip() == 0 { // nothing is known of the path yet
		patience = g.s.cfg.StallWait
	}
	if other := g.s.lanes.bestBypass(g, 0); other != nil { // a short pause is no reason for a long detour
		patience = max(patience, other.lane.detour())
	}
	w.late = now-w.since >= patience
	w.checkAt = min(w.since+patience, now+g.lane.ackPatience()) // the reasons for a longer wait may pass
	if w.late {
		w.checkAt = now + max((now-w.since)/8, minAckSlack/3)
	}
	return w.late
}

// seekWitness returns a prompt generation which shows that both processes run while g is late, or nil. It pings the other lanes, so
// many times in a row. A busy process may answer one by luck, so the silence must also be unusually long.
func (w *ackWait) seekWitness(g *Generation, answers int) *Generation {
	s := g.s
	if w.askedAt <= w.since {
		w.asked = 0
	}
	witness := s.lanes.bestBypass(g, w.askedAt)
	if w.asked == 0 || witness != nil && w.asked < answers {
		w.askedAt = s.now
		w.asked++
		for other := range s.lanes.live() {
			if other.prompt() {
				other.health.requestPing()
				other.wake()
			}
		}
		return nil
	}
	if s.now-w.since < unusualPause*s.lanes.pingDelay() {
		return nil
	}
	return witness
}

// pingDelay returns the longest that a recent ping has taken beyond its lane's shortest round trip.
func (t *laneSet) pingDelay() (longest time.Duration) {
	for g := range t.live() {
		longest = max(longest, g.health.late.peak-g.lane.MinRoundTrip)
	}
	return longest
}

// detour estimates the round trip of a small batch that is added to the lane now.
func (l *Lane) detour() time.Duration {
	if !l.Saturated() || l.Rate == 0 {
		return l.path.RoundTrip()
	}
	return max(l.path.RoundTrip(), time.Duration(float64(l.backlog())/l.Rate*float64(time.Second)))
}

// prompt reports whether the generation takes data and is not late.
func (g *Generation) prompt() bool { return g.takesData() && !g.late() }

// bestBypass returns the prompt generation, other than g, that would deliver a small batch first, or nil. It must have answered
// something that was sent at askedAt or later.
func (t *laneSet) bestBypass(g *Generation, askedAt time.Duration) (best *Generation) {
	for other := range t.live() {
		if other == g || !other.prompt() || other.health.answered < askedAt {
			continue
		}
		if best == nil || other.lane.path.Finish(smallOp) < best.lane.path.Finish(smallOp) {
			best = other
		}
	}
	return best
}
