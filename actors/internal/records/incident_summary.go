package records

import (
	"time"

	"go.uber.org/zap"
)

// summary is the state of the lines that give the counts, a minute after an incident and at Close.
type summary struct {
	timer    *time.Timer // nil unless one is due
	lastLoss *entry
	mixed    bool // there were several kinds of loss, so the tally or the logger may have dropped some
	closed   bool
}

func (s *summary) noteLoss(e *entry) {
	s.mixed = s.mixed || s.lastLoss != nil && s.lastLoss != e
	s.lastLoss = e
}

// scheduleSummary is called with the lock held.
func (l *Incidents) scheduleSummary() {
	if l.summary.timer == nil && !l.summary.closed {
		l.summary.timer = time.AfterFunc(ongoing, l.summarize)
	}
}

func (l *Incidents) summarize() {
	l.summarizing.Lock()
	defer l.summarizing.Unlock()
	l.mu.Lock()
	losses := l.losses.takeUnlogged(time.Now())
	panics := l.panics.takeUnlogged(time.Now())
	overloads := l.overloads.takeUnlogged(time.Now())
	mixed := l.summary.mixed
	total := l.lostTotal
	l.summary = summary{closed: l.summary.closed}
	l.mu.Unlock()
	for _, r := range losses {
		l.logLoss(r.key, r.count, r.text)
	}
	if mixed {
		l.log.Warn("messages lost since the node started, for all actors", zap.Uint64("count", total))
	}
	for _, r := range overloads {
		l.logShed(r.key, r.count)
	}
	for _, r := range panics {
		l.log.Error(r.key.lines.repeated,
			zap.String(r.key.lines.key, r.key.name), zap.String("panic", r.text), zap.Uint64("count", r.count))
	}
}

// Close writes the last summary.
func (l *Incidents) Close() {
	l.mu.Lock()
	l.summary.closed = true
	if l.summary.timer != nil {
		l.summary.timer.Stop()
	}
	l.mu.Unlock()
	l.summarize()
}
