package handshake

import (
	"time"

	"golang.org/x/time/rate"
)

// This file and admission_pending.go limit what unauthenticated clients can cost a node: failed handshakes and pending handshakes. They
// have no clock and no sockets; times are durations since the node's start.

// A host may fail FailureBurst handshakes at once, and one more every FailureInterval.
const (
	FailureBurst    = 100
	FailureInterval = 200 * time.Millisecond
)

const maxHosts = 4096

// Failures rate-limits failed handshakes by host. A host from which a peer has authenticated is never barred, because many nodes may
// share one address. It is not safe for concurrent use.
//
// Invariant: each map has at most maxHosts entries.
type Failures struct {
	by     map[string]*rate.Limiter
	proven map[string]bool
}

// instant converts the node's monotonic clock for package rate.
func instant(now time.Duration) time.Time { return time.Unix(0, int64(now)) }

// NewFailures returns an empty table.
func NewFailures() Failures {
	return Failures{by: make(map[string]*rate.Limiter), proven: make(map[string]bool)}
}

// Barred reports whether the host has failed too often.
func (f *Failures) Barred(host string, now time.Duration) bool {
	b, known := f.by[host]
	return known && !f.proven[host] && b.TokensAt(instant(now)) < 1
}

// Recent reports whether the host has a failure that has not yet expired.
func (f *Failures) Recent(host string, now time.Duration) bool {
	b, known := f.by[host]
	return known && b.TokensAt(instant(now)) < FailureBurst
}

// Fail records a failed handshake.
func (f *Failures) Fail(host string, now time.Duration) {
	b, known := f.by[host]
	if !known {
		if len(f.by) >= maxHosts && !f.expire(now) {
			return // Pending still bounds what these hosts cost
		}
		b = rate.NewLimiter(rate.Every(FailureInterval), FailureBurst)
		f.by[host] = b
	}
	b.AllowN(instant(now), 1)
}

// expire forgets the hosts that have their full credit back, and reports whether there were any.
func (f *Failures) expire(now time.Duration) bool {
	before := len(f.by)
	for host, b := range f.by {
		if b.TokensAt(instant(now)) >= FailureBurst {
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
