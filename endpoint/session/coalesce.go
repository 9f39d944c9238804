package session

import "time"

// The coalescing rule: a goroutine makes the write itself if nothing is expected that could share it. That holds for a lone caller,
// and for a reader that answers everything one read has brought. All else is left to the connection's writer, which lets runnable
// callers go first and then writes what they have queued. No timer is involved.

const (
	// loneStreak is how many requests in a row must each wait for the peer before their caller counts as alone again.
	loneStreak = 4
	// lonePause is the gap after which a request counts as alone, whatever came before it.
	lonePause = 500 * time.Microsecond
)

// callers detects whether the application's requests (messages and operations) overlap.
type callers struct {
	last    time.Duration // when the latest request arrived
	waiting bool          // nothing has come from the peer since
	overlap int           // counts down from loneStreak after an overlap
}

// arrived records a request. It overlaps the previous one if the peer has not responded in between.
func (c *callers) arrived(now time.Duration) {
	switch {
	case now-c.last > lonePause:
		c.overlap = 0
	case c.waiting:
		c.overlap = loneStreak
	case c.overlap > 0:
		c.overlap--
	}
	c.last, c.waiting = now, true
}

// answered records an Ack or a counted frame from the peer.
func (c *callers) answered() { c.waiting = false }

// loneCaller reports whether the caller of the latest request should write it on this generation itself.
func (g *Generation) loneCaller() bool { return g.s.callers.overlap == 0 && g.out.light() }
