package session

import "time"

// This file slows supervision down while either process is overloaded (rule 32). Answers are then late on every rail, so a recall or a
// heartbeat finds no better one, and only adds to the work that makes them late. The same holds while other sessions fill all links.

const (
	// allowanceOffset leaves a healthy process, whose answers vary by a millisecond or so, without an allowance.
	allowanceOffset = 2 * minAckSlack
	// Beyond ampleAllowance, it is only three times the delay. It must stay above that, or the longest delays would cause the most work.
	ampleAllowance = time.Second
	// overloadHalfLife is the time without work over which the estimate is halved.
	overloadHalfLife = 2 * time.Second
	leastPeriod      = 20 * time.Second
)

// overload estimates by how much the two processes delay an answer. It takes two late round trips in a row to raise the estimate, so a
// pause does not. Nor does a single slow rail, since its first late answer has the others pinged.
type overload struct {
	// trips are how much longer than their paths need the latest two round trips have taken, on whichever rail was quickest. The second
	// began after the first had ended, and ended at answeredAt.
	trips      [2]time.Duration
	answeredAt time.Duration
	// delay is a fading maximum of the lesser trip, as of fadedAt. An overloaded process answers some pings promptly by luck.
	delay, fadedAt time.Duration
}

// allowance returns how much longer than usual an answer may take before it counts as late.
func (o *overload) allowance() time.Duration {
	return min(max(latenessSpread*o.delay-allowanceOffset, 0), max(ampleAllowance, 3*o.delay))
}

// OverloadAllowance returns how much longer than usual an answer may take before it counts as late.
func (s *Session) OverloadAllowance() time.Duration { return s.overload.allowance() }

// addTrip records a reply that has arrived now, to a ping from sentAt.
func (o *overload) addTrip(now, sentAt, delay time.Duration) {
	if sentAt >= o.answeredAt {
		o.trips = [2]time.Duration{o.trips[1], delay}
		o.answeredAt = now
	}
	o.boundTrip(delay)
	o.delay = min(max(min(o.trips[0], o.trips[1]), o.delay), maxLateness/3)
}

// boundTrip records a reply that cannot show that answers are late, but only that they are no later than delay.
func (o *overload) boundTrip(delay time.Duration) { o.trips[1] = min(o.trips[1], delay) }

// age precedes each reply.
func (o *overload) age(now time.Duration) { o.delay, o.fadedAt = o.delay*3/4, now }

// fade ages the estimate by the time that has passed without a reply.
func (o *overload) fade(now time.Duration) {
	if halvings := (now - o.fadedAt) / overloadHalfLife; halvings > 0 {
		o.delay >>= halvings
		o.trips[1] >>= halvings
		o.fadedAt = now
	}
}

// recentLeast is the shortest round trip of a connection in this period and the previous one. Overload is measured against it, so that a
// route that has become longer stops counting as that.
type recentLeast struct {
	trips     [2]time.Duration
	periodEnd time.Duration
}

func (r *recentLeast) add(now, trip time.Duration) (least time.Duration) {
	if now >= r.periodEnd {
		r.trips = [2]time.Duration{r.trips[1], trip}
		r.periodEnd = now + leastPeriod
	}
	r.trips[1] = min(r.trips[1], trip)
	return earliest(r.trips[0], r.trips[1])
}

// noteTrip follows the reply to p.
func (g *Generation) noteTrip(p ping) {
	s := g.s
	trip := s.now - p.at
	usual := g.least.add(s.now, trip) * 3 / 2 // a long path varies by itself
	delay := trip - usual - s.cfg.AckDelay
	before := s.overload.allowance()
	s.overload.age(s.now)
	if max(p.inFlight, g.lane.BytesIn-p.bytesIn) > inlineOp || g.sampling.paddedAt > p.at { // the session's own bytes may explain it
		s.overload.boundTrip(delay)
	} else {
		s.overload.addTrip(s.now, p.at, delay)
	}
	s.followAllowance(before)
}

// forgetOverload precedes a write of new work, unless an answer is still awaited.
func (s *Session) forgetOverload() {
	if before := s.overload.allowance(); before > 0 {
		s.overload.fade(s.now)
		s.followAllowance(before)
	}
}

// followAllowance advances the pending checks if the allowance has fallen.
func (s *Session) followAllowance(before time.Duration) {
	if s.overload.allowance() >= before {
		return
	}
	s.watch.advance()
	for g := range s.lanes.live() {
		g.wait.advance(g)
	}
}
