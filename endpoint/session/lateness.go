package session

import "time"

// This file gives a late process a longer, but bounded, time on a path that works (rule 6). A process shows that it is late by reporting
// a busy reader, or by answering late on its other connections. Their goroutines wait for a CPU separately, so one that happens to run
// first is a poor witness against the rest.

const (
	// maxLateness is the longest silence that a late process explains. After that it counts as hung.
	maxLateness = 10 * time.Second
	// latenessSpread is how many times longer than the others one connection may have to wait for the same process.
	latenessSpread = 8
	// latenessMemory is the time between two pings over which the lateness of the first is halved.
	latenessMemory = 400 * time.Millisecond
)

// lateness is a fading maximum of how long pings have waited for a reply. The round trip does not show that: a late reader finds several
// pings, and answers only the newest.
type lateness struct {
	peak               time.Duration
	sentAt, answeredAt time.Duration // of the newest answered ping
	least              time.Duration // the shortest wait of any
	replies            int
}

// add records a reply that covers the pings sent from first to last.
func (l *lateness) add(now, first, last time.Duration) {
	passed := min(first-l.sentAt, now-l.answeredAt) // a late reader at this end finds several replies at once
	fade := float64(latenessMemory) / float64(latenessMemory+max(passed, 0))
	l.peak = max(now-first, time.Duration(fade*float64(l.peak)))
	l.sentAt = last
	l.answeredAt = now
}

// addRoundTrip records how long one ping has waited for its own reply.
func (l *lateness) addRoundTrip(d time.Duration) {
	l.least = earliest(l.least, d)
	l.replies++
}

// distance returns the part of each wait that the path explains. The process may have been late in every reply so far, so the shortest
// wait is trusted by half after one reply, and each further reply halves the doubt.
func (l *lateness) distance() time.Duration { return l.least - l.least>>l.replies }

// lateness returns how much longer than its path needs the connection's answers have taken lately, including the one that is awaited.
func (g *Generation) lateness() time.Duration {
	now := g.s.now
	return max(g.health.late.peak, now-earliest(now, g.health.oldest)) - g.health.late.distance()
}

// witnessLateness returns the lateness of the promptest witness against a suspect, or maxLateness if none is left.
// What the grace period allows for anyway does not count.
func (g *Generation) witnessLateness() time.Duration {
	least := maxLateness
	for other := range g.s.lanes.live() {
		if other != g && other.health.answered >= g.suspicion.since {
			least = min(least, other.lateness()-g.s.cfg.WitnessWait)
		}
	}
	return least
}

// explainedBy reports whether a process with the given lateness explains a suspect's silence, or this end has yet to ask or to read.
func (g *Generation) explainedBy(lateness time.Duration) bool {
	now := g.s.now
	if now-g.suspicion.silentSince >= maxLateness {
		return false
	}
	works, unread := g.socket.works, g.socket.unread
	notRead := unread && now-g.health.heard >= g.s.cfg.WitnessWait
	notAsked := g.health.oldest == 0 && g.out.inFlight == 0
	silence := now - max(g.suspicion.silentSince, g.health.oldest)
	return works && (notRead || notAsked || silence < latenessSpread*lateness)
}

// queued reports whether a suspect's data, or the peer's answer, is on its way behind other traffic.
func (g *Generation) queued() bool { return g.nic.excuses(g) || g.trickle.goesOn(g.s.now) }

// Excused reports whether a late process or a queue explains a suspect connection's silence, so that a candidate must not replace it yet
// (rule 6). greeting is the time that the peer took to answer the candidate's handshake, or 0, and is a sample of how late the peer's
// process is. One answer may be prompt by luck, so the sample counts as at least Config.StallWait. The owner calls ReportSocket first,
// since a late process excuses only a path that is known to work.
func (g *Generation) Excused(now, greeting time.Duration) bool {
	g.s.now = now
	worst := max(greeting-g.health.late.distance(), g.s.cfg.StallWait)
	for each := range g.s.lanes.live() {
		worst = max(worst, each.health.late.peak-each.health.late.distance())
	}
	return g.Suspect() && (g.explainedBy(worst) || g.queued())
}

// noteDelivering records that a reader of this connection is busy, and has made no progress since the given time. It reports whether that
// still explains the silence.
func (l *liveness) noteDelivering(now, since time.Duration) bool {
	if now-since >= maxLateness {
		return false
	}
	l.deliveringAt = now
	return true
}
