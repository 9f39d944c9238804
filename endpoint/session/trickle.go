package session

import (
	"slices"
	"time"
)

// trickle measures the gaps in which the peer's payload arrives. The peer writes a payload without a pause, so those are the time that its
// packets spend behind other traffic, anywhere on the path. A silence of about that length is no sign of a failure (rules 6 and 31).
type trickle struct {
	gaps   [8]time.Duration // the latest
	next   int
	readAt time.Duration // of the latest read that has continued a payload
}

// add records a read that has continued a payload, so long after the previous read.
func (t *trickle) add(now, gap time.Duration) {
	t.gaps[t.next], t.next, t.readAt = gap, (t.next+1)%len(t.gaps), now
}

// goesOn reports whether the next bytes are still due. The longest gap does not count, since it may be a stall.
func (t *trickle) goesOn(now time.Duration) bool {
	sorted := t.gaps
	slices.Sort(sorted[:])
	return now-t.readAt < min(3*sorted[len(sorted)-2], maxQueueWait)
}
