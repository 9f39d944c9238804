package runqueue

import (
	"sync/atomic"
	"time"
)

const (
	// overloadLag is how long a tick must wait for a CPU to count as late. Go preempts a goroutine that computes after that long.
	overloadLag = 10 * time.Millisecond
	// overloadAfter is how long most ticks must be late, or prompt again, for the verdict to change. A pause or a burst is shorter.
	overloadAfter = 3 * time.Second
)

// Meter judges the Lag of a node's ticks, one period after the other. It is safe for concurrent use.
type Meter struct {
	periodEnd   atomic.Int64
	ticks, late atomic.Int64
	overloaded  atomic.Bool
}

// Add records a tick, and reports whether that has changed the verdict. A period with fewer than one tick a second shows no overload.
func (m *Meter) Add(now, lag time.Duration) (changed bool) {
	if end := m.periodEnd.Load(); int64(now) >= end && m.periodEnd.CompareAndSwap(end, int64(now+overloadAfter)) {
		ticks, late := m.ticks.Swap(0), m.late.Swap(0)
		overloaded := 4*late > 3*ticks && late >= int64(overloadAfter/time.Second) && now < time.Duration(end)+overloadAfter
		changed = m.overloaded.Swap(overloaded) != overloaded
	}
	m.ticks.Add(1)
	if lag >= overloadLag {
		m.late.Add(1)
	}
	return changed
}

// Overloaded returns the verdict. A node without ticks has no traffic that it could be late for.
func (m *Meter) Overloaded(now time.Duration) bool {
	return m.overloaded.Load() && now < time.Duration(m.periodEnd.Load())+overloadAfter
}
