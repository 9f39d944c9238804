package admission

import "time"

// A host may fail FailureBurst handshakes at once, and one more every FailureInterval.
const (
	FailureBurst    = 100
	FailureInterval = 200 * time.Millisecond
)

const (
	maxHosts   = 4096
	fullCredit = FailureBurst * FailureInterval
)

// Failures rate-limits failed handshakes by host. A host from which a peer has authenticated is never barred, because many nodes may
// share one address. It is not safe for concurrent use.
//
// Invariant: each map has at most maxHosts entries.
type Failures struct {
	by     map[string]bucket
	proven map[string]bool
}

// bucket had credit at a time. Credit grows with time, and a failure costs FailureInterval.
type bucket struct{ credit, at time.Duration }

func (b bucket) creditAt(now time.Duration) time.Duration { return min(b.credit+now-b.at, fullCredit) }

// NewFailures returns an empty table.
func NewFailures() Failures {
	return Failures{by: make(map[string]bucket), proven: make(map[string]bool)}
}

// Barred reports whether the host has failed too often.
func (f *Failures) Barred(host string, now time.Duration) bool {
	b, known := f.by[host]
	return known && !f.proven[host] && b.creditAt(now) < FailureInterval
}

// Recent reports whether the host has a failure that has not yet expired.
func (f *Failures) Recent(host string, now time.Duration) bool {
	b, known := f.by[host]
	return known && b.creditAt(now) < fullCredit
}

// Fail records a failed handshake.
func (f *Failures) Fail(host string, now time.Duration) {
	b, known := f.by[host]
	if !known {
		if len(f.by) >= maxHosts && !f.expire(now) {
			return // Pending still bounds what these hosts cost
		}
		b = bucket{credit: fullCredit, at: now}
	}
	f.by[host] = bucket{credit: max(b.creditAt(now)-FailureInterval, 0), at: now}
}

// expire forgets the hosts that have their full credit back, and reports whether there were any.
func (f *Failures) expire(now time.Duration) bool {
	before := len(f.by)
	for host, b := range f.by {
		if b.creditAt(now) == fullCredit {
			delete(f.by, host)
		}
	}
	return len(f.by) < before
}

// Prove records that a peer has authenticated from the host.
func (f *Failures) Prove(host string) {
	if len(f.proven) >= maxHosts {
		clear(f.proven) // each proves itself again with its next rail
	}
	f.proven[host] = true
	delete(f.by, host)
}
