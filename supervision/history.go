package supervision

import "time"

const (
	// MaxRecent is how many of a rail's failures are remembered.
	MaxRecent = 64
	// RecentSpan is how far back flaps count.
	RecentSpan = time.Minute
)

// History summarizes a rail's failures for a [Policy], including the current one.
type History struct {
	// Failures counts the failures since the rail was last stable. It is at least 1.
	Failures int
	// UpAt is when the rail last connected, and EverUp whether it ever did.
	UpAt   time.Duration
	EverUp bool
	// Lived is how long the failed connection lasted, or 0 for a failed attempt.
	Lived time.Duration
	// Healthy reports whether that connection was stable: it lasted 250 ms, doubled for each further connection lost in the minute before
	// it, up to 5 s.
	Healthy bool
	// Recent holds the last [MaxRecent] failures of any age, oldest first.
	Recent []Lapse
	// Flaps counts the connections in Recent that were lost within [RecentSpan].
	Flaps int
	// Reachable reports whether another rail to the peer is up or, before the first handshake, whether the peer answers on this path.
	Reachable bool

	// beforeOutage is how many of Failures there were when the peer was last known to be reachable.
	beforeOutage int
}

// Lapse is a past failure.
type Lapse struct {
	At    time.Duration
	Class Class
	// Lived is how long the connection lasted. WasUp is false for a failed attempt.
	Lived time.Duration
	WasUp bool
}

// Within counts the failures of a class in the span before now.
func (h History) Within(class Class, span, now time.Duration) int {
	n := 0
	for _, lapse := range h.Recent {
		if lapse.Class == class && now-lapse.At <= span {
			n++
		}
	}
	return n
}

// Record accumulates one rail's history. The zero value is ready. It is not safe for concurrent use.
type Record struct {
	failures int
	up       bool
	everUp   bool
	upAt     time.Duration
	recent   []Lapse

	beforeOutage int // as in History
}

// Up records a new connection, and returns the history so far.
func (r *Record) Up(now time.Duration) History {
	r.up, r.everUp, r.upAt = true, true, now
	return r.history(now)
}

// Failed records a failure, and returns the history to pass to the policy.
func (r *Record) Failed(f Failure, now time.Duration) History {
	lapse := Lapse{At: now, Class: f.Class, WasUp: r.up}
	if r.up {
		lapse.Lived = max(0, now-r.upAt)
	}
	// The connection is measured against the history that it began with.
	healthy := r.up && lapse.Lived >= stableAfter(r.history(r.upAt))
	if healthy {
		r.failures, r.beforeOutage = 0, 0
	}
	r.failures++
	r.up = false
	if len(r.recent) == MaxRecent {
		copy(r.recent, r.recent[1:])
		r.recent = r.recent[:MaxRecent-1]
	}
	r.recent = append(r.recent, lapse)
	h := r.history(now)
	h.Lived, h.Healthy = lapse.Lived, healthy
	return h
}

// noteReachable adds to the history of the latest failure whether the peer is reachable.
func (r *Record) noteReachable(h *History, reachable bool) {
	if reachable {
		r.beforeOutage = r.failures
	}
	h.Reachable, h.beforeOutage = reachable, r.beforeOutage
}

// history returns a copy, which a policy may keep.
func (r *Record) history(now time.Duration) History {
	h := History{
		Failures: r.failures,
		UpAt:     r.upAt,
		EverUp:   r.everUp,
		Recent:   append([]Lapse(nil), r.recent...),
	}
	for _, lapse := range r.recent {
		if lapse.WasUp && now-lapse.At <= RecentSpan {
			h.Flaps++
		}
	}
	return h
}
