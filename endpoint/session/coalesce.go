package session

import "time"

// The coalescing rule: a goroutine makes the write itself if nothing is expected that could share it. That holds for a lone caller,
// and for a reader that answers everything one read has brought. All else is left to the connection's writer, which lets runnable
// callers go first and then writes what they have queued. No timer is involved.

const (
	// loneStreak is how many requests in a row must each wait for the peer before their caller counts as alone again.
	loneStreak = 4
	// lonePause is the gap before a request that suggests a lone caller. It takes two such gaps in a row: on a loaded node, the first of
	// several callers follows one too, because all of them have waited for the peer and then for a CPU.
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
		c.overlap = min(max(c.overlap-1, 0), 1)
	case c.waiting:
		c.overlap = loneStreak
	case c.overlap > 0:
		c.overlap--
	}
	c.last, c.waiting = now, true
}

// answered records an Ack or a counted frame from the peer.
func (c *callers) answered() { c.waiting = false }

// loneCaller reports whether the caller of the latest request should write it on this generation itself. Another open operation
// means another caller, however far apart their requests have drifted. Sharing writes brings them together again.
func (g *Generation) loneCaller() bool {
	return g.s.callers.overlap == 0 && g.s.ops.open.len() <= 1 && g.out.light()
}

// pickForOp is pick for an operation. A medium one joins a short write that is being collected, unless that lane is much slower than the
// home lane. To the scheduler a loaded node looks like a slow path, and it would spread a few pages over as many system calls.
func (t *laneSet) pickForOp(n int) *Generation {
	if home := t.home(); home != nil && n > smallOp && n <= inlineOp {
		for g := range t.live() {
			collecting := len(g.batch.ops) > 0 && g.queue.opBytes <= inlineOp
			if collecting && g.takesData() && g.lane.Weight() == 1 && 2*g.lane.Rate >= home.lane.Rate {
				g.queue.expectOp(n)
				return g
			}
		}
	}
	return t.pick(n)
}
