package outbound

import "time"

const (
	// unackedStep is how much a session may keep without being counted, and how much it is sent between two measurements.
	unackedStep = 128 << 10
	// measureEvery is how often a session that keeps more is measured, since an acknowledgement alone wakes no outbox.
	measureEvery = 50 * time.Millisecond
)

// unacked is one session's part of the node's bound on unacknowledged messages. It is measured in steps, which keeps the shared counter off
// the path of most messages.
//
// Invariant: counted is this session's part of pool.used.
type unacked struct {
	pool      *pool
	counted   uint64
	sentSince uint64        // bytes since the last measurement
	measureAt time.Duration // 0 if there is no need
	// ceiling is 0 unless the session has its share. Targets with little in flight may then still take it up to there.
	ceiling  uint64
	turnover turnover
}

// due counts a message, and reports whether it is time to measure.
func (u *unacked) due(cost uint64) bool {
	u.sentSince += cost
	u.turnover.spend(cost)
	return u.sentSince >= unackedStep
}

func (u *unacked) measure(now time.Duration, bytes uint64) {
	bytes -= bytes % unackedStep
	if bytes != u.counted {
		u.pool.used.Add(bytes - u.counted)
	}
	u.counted, u.sentSince = bytes, 0
	if bytes == 0 || u.pool.allows(bytes, 0) {
		u.ceiling = 0
	} else if u.ceiling == 0 {
		u.ceiling = bytes + 2*unackedStep
	}
	if bytes > 0 && u.measureAt == 0 {
		u.measureAt = now + measureEvery
	}
}

// release is for a session that has ended.
func (u *unacked) release() {
	u.pool.used.Add(-u.counted)
	*u = unacked{pool: u.pool}
}

// unacknowledged returns what the session keeps of the messages that take credit. Streams are bounded by their own windows.
func (o *Outbox) unacknowledged() uint64 { return min(o.s.Unacknowledged(), o.inUse()) }

// keepsTooMuch reports whether a message must wait for the peer to acknowledge earlier ones.
func (o *Outbox) keepsTooMuch(target *Name, cost uint64) bool {
	if o.unacked.ceiling == 0 || o.isControl(target, cost) {
		return false
	}
	kept := o.unacknowledged()
	light := o.credit.inFlight(target) <= unackedStep && kept+cost <= o.unacked.ceiling
	return !light && !o.unacked.turnover.permits(kept, cost)
}
