package presence

import "time"

const (
	// removalGrace bounds the wait for a removed member to be heard, and to acknowledge what was sent to it.
	removalGrace = time.Second
	// A transfer is in progress while the rails move transferStep bytes every transferPause. That is more than heartbeats and gossip
	// take, and the pause outlasts a retransmission.
	transferStep  = 64 << 10
	transferPause = 250 * time.Millisecond
)

// Removal decides when the session with a member ends that the cluster has removed.
type Removal struct {
	at          time.Duration
	requestsEnd time.Duration
	transferEnd time.Duration
	bytes       uint64 // Traffic.Bytes at movedAt
	movedAt     time.Duration
}

// Remove begins a removal. Open requests get up to wait, and bytes is the present Traffic.Bytes.
func (l Limits) Remove(now, wait time.Duration, bytes uint64) Removal {
	return Removal{at: now, requestsEnd: now + wait, transferEnd: now + l.Outage, bytes: bytes, movedAt: now}
}

// Traffic is the state of the session with a removed member.
type Traffic struct {
	// Silent is set if no rail hears the member, and Heard if one has heard it since its removal.
	Silent, Heard bool
	// Open is set if this node has unacknowledged work, and Requests if either node waits for a reply from the other.
	Open, Requests bool
	// Bytes is how much the session has sent and received. Only that shows what the member itself has left to send.
	Bytes uint64
}

// Deadline returns when the session ends, unless its traffic changes first.
func (r *Removal) Deadline(now time.Duration, t Traffic) time.Duration {
	if t.Silent {
		return AtOnce
	}
	if t.Bytes >= r.bytes+transferStep {
		r.bytes = t.Bytes
		r.movedAt = now
	}
	deadline := min(r.movedAt+transferPause, r.transferEnd)
	if t.Heard && t.Requests {
		deadline = max(deadline, r.requestsEnd)
	}
	if !t.Heard || t.Open {
		deadline = max(deadline, r.at+removalGrace)
	}
	return deadline
}
