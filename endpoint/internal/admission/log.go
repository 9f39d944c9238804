package admission

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	linesAtOnce = 20
	lineEvery   = time.Second
)

// LogLimit is a token bucket for log lines. The zero value is ready, and safe for concurrent use.
type LogLimit struct {
	mu         sync.Mutex
	limiter    *rate.Limiter
	suppressed uint64
}

// Allow reports whether a line may be written now, and how many were suppressed since the last one.
func (l *LogLimit) Allow(now time.Duration) (suppressed uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.limiter == nil {
		l.limiter = rate.NewLimiter(rate.Every(lineEvery), linesAtOnce)
	}
	if !l.limiter.AllowN(instant(now), 1) {
		l.suppressed++
		return 0, false
	}
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}
