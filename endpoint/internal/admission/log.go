package admission

import (
	"sync"
	"time"
)

const (
	linesAtOnce = 20
	lineEvery   = time.Second
)

// LogLimit is a token bucket for log lines. The zero value is ready, and safe for concurrent use.
type LogLimit struct {
	mu         sync.Mutex
	fullAt     time.Duration // when the bucket will be full again
	suppressed uint64
}

// Allow reports whether a line may be written now, and how many were suppressed since the last one.
func (l *LogLimit) Allow(now time.Duration) (suppressed uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := max(l.fullAt, now) + lineEvery
	if next-now > linesAtOnce*lineEvery {
		l.suppressed++
		return 0, false
	}
	suppressed, l.suppressed, l.fullAt = l.suppressed, 0, next
	return suppressed, true
}
