// Package loglimit bounds how much a node logs, whatever its peers and the kernel do.
//
// A node wraps its logger once, so code that logs needs no limiter of its own. Lines are counted by their message, so that a flood of one
// kind hides no other. Keep messages constant, and put what varies into fields.
package loglimit

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// Window is the period in which the lines of one message are counted.
	Window = time.Minute
	// Warnings is how many warnings or errors with one message are written in a Window. Lower levels get more, since whoever enables
	// them wants detail.
	Warnings   = 20
	infoLines  = 200
	debugLines = 5000

	// Summary is the message of the line that reports, at the end of a Window, how many were suppressed.
	Summary = "log lines suppressed"

	// maxKinds bounds the table if messages are not constant. Further messages share one counter per level.
	maxKinds   = 512
	otherKinds = "(others)"
)

// Wrap returns a rate-limited logger, and a function that writes the pending summaries and stops their timers. Lines that are suppressed
// after stop get no summary. A logger that is already limited is returned as it is, with a stop that does nothing.
func Wrap(log *zap.Logger) (limited *zap.Logger, stop func()) {
	if _, is := log.Core().(core); is {
		return log, func() {}
	}
	l := &limiter{log: log.WithOptions(zap.WithCaller(false)), counters: make(map[kind]*counter)}
	return log.WithOptions(zap.WrapCore(func(inner zapcore.Core) zapcore.Core { return core{inner, l} })), l.stop
}

// core drops the entries that its limiter refuses. Loggers derived with With share the limiter.
type core struct {
	zapcore.Core
	limiter *limiter
}

// With implements zapcore.Core.
func (c core) With(fields []zap.Field) zapcore.Core { return core{c.Core.With(fields), c.limiter} }

// Check implements zapcore.Core.
func (c core) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(entry.Level) || !c.limiter.allow(kind{entry.Level, entry.Message}) {
		return checked
	}
	return c.Core.Check(entry, checked)
}

type kind struct {
	level   zapcore.Level
	message string
}

func (k kind) limit() int {
	switch {
	case k.level >= zap.WarnLevel:
		return Warnings
	case k.level == zap.InfoLevel:
		return infoLines
	}
	return debugLines
}

// counter counts the lines of one kind in the window that ends at until.
//
// Invariant: before the limiter is stopped, a timer is pending exactly while suppressed > 0.
type counter struct {
	until               time.Time
	written, suppressed int
	timer               *time.Timer
}

type limiter struct {
	log *zap.Logger // not limited; for summaries
	// summaries counts the timers that are pending or running, so that nothing is written after stop has returned.
	summaries sync.WaitGroup

	mu       sync.Mutex // guards the rest
	counters map[kind]*counter
	stopped  bool
}

func (l *limiter) allow(k kind) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.counters[k] == nil && len(l.counters) >= maxKinds {
		k.message = otherKinds
	}
	c := l.counters[k]
	if c == nil {
		c = new(counter)
		l.counters[k] = c
	}
	now := time.Now()
	if !now.Before(c.until) {
		c.until, c.written = now.Add(Window), 0
	}
	if c.written < k.limit() {
		c.written++
		return true
	}
	if c.suppressed == 0 && !l.stopped {
		l.summaries.Add(1)
		c.timer = time.AfterFunc(c.until.Sub(now), func() { l.summarize(k, c) })
	}
	c.suppressed++
	return false
}

func (l *limiter) summarize(k kind, c *counter) {
	defer l.summaries.Done()
	l.mu.Lock()
	count := c.suppressed
	c.suppressed = 0
	l.mu.Unlock()
	l.log.Log(min(k.level, zap.ErrorLevel), Summary, zap.String("line", k.message), zap.Int("count", count))
}

func (l *limiter) stop() {
	l.mu.Lock()
	l.stopped = true
	pending := make(map[kind]*counter)
	for k, c := range l.counters {
		if c.timer != nil && c.timer.Stop() {
			pending[k] = c
		}
	}
	l.mu.Unlock()
	for k, c := range pending {
		l.summarize(k, c)
	}
	l.summaries.Wait()
}
