package session

import "time"

// standstill notices when either process has stood still, as one in a container does that has used up its CPU quota. The data that was in
// flight then is late through no fault of its rail.
type standstill struct {
	heardAt time.Duration // when bytes last arrived, on any lane
}

// hear precedes the processing of bytes that have arrived.
func (t *standstill) hear(s *Session) {
	silent := s.now-t.heardAt > minAckSlack
	t.heardAt = s.now
	if silent && (s.missedDeadline() || s.allUnanswered()) {
		s.lanes.discountDelays()
	}
}

// tick precedes the handling of deadlines, which may come before the first read.
func (t *standstill) tick(s *Session) {
	if s.now-t.heardAt > minAckSlack && s.missedDeadline() {
		s.lanes.discountDelays()
	}
}

// missedDeadline reports whether this process has stood still: a Tick is long overdue.
func (s *Session) missedDeadline() bool {
	due := s.Deadline()
	return due != 0 && s.now-due > minAckSlack
}

// allUnanswered reports whether the peer has stood still: its answers are overdue on every one of several rails. A late rail has the others
// pinged (laneSet.rollCall), so one that is really slow soon has a witness against it.
func (s *Session) allUnanswered() bool {
	overdue := 0
	for g := range s.lanes.live() {
		if !g.unanswered() {
			return false
		}
		overdue++
	}
	return overdue > 1
}

// unanswered reports whether the oldest frame in flight, or else a ping, has waited longer than the lane's round trip and rate explain.
func (g *Generation) unanswered() bool {
	since, explained := g.health.oldest, 2*g.lane.path.RoundTrip()+g.s.cfg.AckDelay
	if g.out.inFlight > 0 {
		since = g.health.movedAt
		explained += minAckSlack + max(g.oldestTakes(), g.burstTakes())
	}
	return since != 0 && g.s.now-since > explained
}

// discountDelays keeps the delay of what is in flight from counting against its rail.
func (t *laneSet) discountDelays() {
	for g := range t.live() {
		if g.out.inFlight > 0 {
			g.lane.path.ProcessPaused()
		}
	}
}
