package session

import "time"

// The coalescing rule: a goroutine makes the write itself if nothing is expected that could share it. That holds for a lone caller,
// and for a reader that answers everything one read has brought. All else is left to the connection's writer, which lets runnable
// callers go first and then writes what they have queued. No timer is involved.

const (
	// loneStreak is how many requests in a row must each wait for the peer before their caller counts as alone again.
	loneStreak = 4
	// lonePause is the gap after which a request counts as alone, whatever came before it. Two round trips are added to it: they include
	// the run queues of both nodes, so on a loaded node callers that merely waited for a CPU are not mistaken for a lone one.
	lonePause = 500 * time.Microsecond
)

// callers detects whether the application's requests (messages and operations) overlap.
type callers struct {
	last    time.Duration // when the latest request or its answer arrived
	waiting bool          // nothing has come from the peer since the latest request
	trip    time.Duration // the smoothed round trip of the lane that answered last
	overlap int           // counts down from loneStreak after an overlap
}

// arrived records a request. It overlaps the previous one if the peer has not responded in between.
func (c *callers) arrived(now time.Duration) {
	switch {
	case now-c.last > lonePause+2*c.trip:
		c.overlap = 0
	case c.waiting:
		c.overlap = loneStreak
	case c.overlap > 0:
		c.overlap--
	}
	c.last, c.waiting = now, true
}

// answered records an Ack or a counted frame from the peer, on the given lane.
func (c *callers) answered(l *Lane) {
	if c.waiting {
		c.last, c.waiting, c.trip = l.s.now, false, l.RoundTrip
	}
}

// loneCaller reports whether the caller of the latest request should write it on this generation itself.
func (g *Generation) loneCaller() bool { return g.s.callers.overlap == 0 && g.out.light() }
