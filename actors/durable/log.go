package durable

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxLines is how many lines of one kind are logged in a logPeriod. The snapshot has the rest.
	maxLines  = 10
	logPeriod = time.Minute
)

// logger limits a member's lines. It is safe for concurrent use.
type logger struct {
	to *slog.Logger

	mu    sync.Mutex
	since time.Time
	lines map[string]int // in the period that began at since
}

func newLogger(to *slog.Logger) *logger { return &logger{to: to, lines: make(map[string]int)} }

func (l *logger) admits(subject string, limit int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= logPeriod {
		l.since = time.Now()
		clear(l.lines)
	}
	l.lines[subject]++
	return l.lines[subject] <= limit
}

func (l *logger) panicked(grain string, value any, stack func() []byte) {
	if l.admits("panic", maxLines) {
		l.to.Error("railyard: a durable handler has panicked", "grain", grain, "panic", fmt.Sprint(value), "stack", string(stack()))
	}
}

func (l *logger) failed(w work, reason string) {
	if l.admits("work", maxLines) {
		f := failureOf(w)
		l.to.Warn("railyard: a durable message or reminder has failed, and will be repeated",
			"grain", f.Grain, "type", f.Type, "sender", f.Sender, "reminder", f.Reminder, "error", reason)
	}
}

func (l *logger) ignored(grain string, message any) {
	if l.admits("ignored", 1) {
		l.to.Error("railyard: a durable grain ignores publications and plain messages; use Kind.Ask",
			"grain", grain, "type", fmt.Sprintf("%T", message))
	}
}

func (l *logger) orphaned(kind string, first work) {
	if l.admits("kind "+kind, 1) {
		l.to.Warn("railyard: durable messages or reminders wait for a kind that no member runs", "kind", kind, "grain", first.grain)
	}
}

func (l *logger) dropped(w work) {
	f := failureOf(w)
	l.to.Warn("railyard: an operator has dropped a durable message or reminder",
		"grain", f.Grain, "type", f.Type, "sender", f.Sender, "reminder", f.Reminder)
}

func (l *logger) storeFailed(err error) {
	if l.admits("store", 1) {
		l.to.Warn("railyard: an operation of the durable store has failed", "error", textOf(err))
	}
}

// storeState logs a change of why the store is unusable.
func (l *logger) storeState(before, now string) {
	switch {
	case before == "" && now != "":
		l.to.Warn("railyard: the durable store is unreachable; this node is not ready", "reason", now)
	case before != "" && now == "":
		l.to.Warn("railyard: the durable store is reachable again")
	}
}
