// Package loglimit bounds how much a node logs, whatever its peers and the kernel do, and keeps the log's writer from holding it up.
//
// A node wraps its logger once, so code that logs needs no limiter of its own. Lines are counted by their message, so that a flood of one
// kind hides no other. Keep messages constant, and put what varies into fields.
package loglimit

import (
	"context"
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

// Log is a logger with a rate limit.
type Log struct {
	*zap.Logger
	limiter *limiter // nil if another Log owns it
	queue   *Queue   // nil unless this Log has its own
}

// Wrap returns a Log whose lines pass a Queue. A logger that is already limited stays as it is, and its owner closes it.
func Wrap(log *zap.Logger) *Log {
	if _, is := log.Core().(core); is {
		return &Log{Logger: log}
	}
	log, queue := queued(log)
	limited := Limit(log)
	limited.queue = queue
	return limited
}

// Limit is Wrap for a logger that never blocks.
func Limit(log *zap.Logger) *Log {
	l := &limiter{log: log.WithOptions(zap.WithCaller(false)), counters: make(map[kind]*counter)}
	return &Log{Logger: log.WithOptions(zap.WrapCore(func(inner zapcore.Core) zapcore.Core { return core{inner, l} })), limiter: l}
}

// Flush is that of the Log's Queue.
func (l *Log) Flush(ctx context.Context) {
	if l.queue != nil {
		l.queue.Flush(ctx)
	}
}

// Close adds the pending summaries, stops their timers, and flushes. Lines that are suppressed after it get no summary.
func (l *Log) Close(ctx context.Context) {
	if l.limiter != nil {
		l.limiter.stop()
	}
	l.Flush(ctx)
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
