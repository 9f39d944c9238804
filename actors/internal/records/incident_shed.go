package records

import (
	"time"

	"go.uber.org/zap"
)

// Shed counts a call that an overloaded actor has refused. Its first is logged at once, and the others in the next summary.
func (l *Incidents) Shed(actor string) {
	l.mu.Lock()
	l.shed++
	first := l.overloads.add(actor, l.shed, time.Now()).count == 1
	l.scheduleSummary()
	l.mu.Unlock()
	if first {
		l.logShed(actor, 1)
	}
}

func (l *Incidents) logShed(actor string, count uint64) {
	l.log.Warn("an overloaded actor refuses calls that have waited too long", zap.String("actor", actor), zap.Uint64("count", count))
}
