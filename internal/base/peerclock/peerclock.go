// Package peerclock measures how long a peer's message has been on its way, although the clocks of the two nodes do not agree.
//
// A message that carries its sender's time gives an upper bound of the offset between the clocks. The lowest bound so far belongs to a
// message that did not wait, and any excess over it is time spent waiting.
//
// Owner: an endpoint owns the Offset for its peer.
package peerclock

import (
	"sync"
	"time"
)

// Time is a reading of one process's monotonic clock, in nanoseconds. It is positive.
type Time int64

var start = time.Now()

// Now reads this process's clock.
func Now() Time { return Time(start.UnixNano() + int64(time.Since(start))) }

const (
	// Two clocks are taken to drift apart by at most one part in driftDivisor.
	driftDivisor = 10_000
	// A delay above doubtFrom may instead be a clock that has stood still. It is checked at most once in checkEvery.
	doubtFrom  = 20 * time.Millisecond
	checkEvery = time.Second
	// A check shows for trustFor that delays of up to twice its own are real. An overloaded node would otherwise check with every request.
	trustFor = 30 * time.Second
)

// Offset estimates the difference between this node's clock and a peer's. The zero value knows nothing. It is safe for concurrent use.
type Offset struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	bound   Time // local time minus the peer's was at most this at the local time at
	at      Time // 0 before the first sample
	checked Time
	// doubted is the delay that caused the latest check. An answer that corrects nothing confirms it, until a message is prompt.
	doubted, confirmed time.Duration
}

// Delay takes a message that the peer stamped at sent, and returns a lower bound of how long it has waited. If check is set, the caller
// should ask for the peer's time, and pass the answer to Measured.
func (o *Offset) Delay(sent, now Time) (delay time.Duration, check bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if delay = time.Duration(now - sent - o.boundAt(now)); o.at == 0 || delay <= 0 {
		o.bound, o.at = now-sent, now
		delay = 0
	}
	if delay <= doubtFrom {
		o.confirmed = 0
		return delay, false
	}
	age := time.Duration(now - o.checked)
	if check = age >= checkEvery && (delay > 2*o.confirmed || age >= trustFor); check {
		o.checked = now
		o.doubted = delay
	}
	return delay, check
}

func (o *Offset) boundAt(now Time) Time { return o.bound + max(now-o.at, 0)/driftDivisor }

// Measured takes a reading that the peer made between the local times asked and now. That also gives a lower bound of the offset. If the
// estimate is below it, the peer's clock has fallen behind, as in a virtual machine that was paused.
func (o *Offset) Measured(asked, reading, now Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if bound := o.boundAt(now); o.at == 0 || asked-reading > bound || now-reading < bound {
		o.bound, o.at = now-reading, now
		o.doubted = 0
	}
	o.confirmed = o.doubted
}
