package session

import (
	"time"

	"railyard/wire"
)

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

func (c *callers) answered() { c.waiting = false }

// idle reports whether the caller of the latest request should write it itself.
func (g *Generation) idle() bool { return g.s.callers.overlap == 0 && g.out.drained() }

// drained reports whether little is in flight.
func (o *outstanding) drained() bool {
	return o.inFlight <= inlineOp && o.chunks <= inlineOp/wire.HeaderSize
}

// brief reports whether a reader may write what is queued: there is no bulk, and no caller is adding to it.
func (q *sendQueue) brief() bool { return q.offers.len() == 0 && q.segs.len() == 0 }

// Backlogged reports whether messages or operations wait to be written.
func (g *Generation) Backlogged() bool { return g.queue.len()+len(g.queue.unsent.ops) > 0 }
