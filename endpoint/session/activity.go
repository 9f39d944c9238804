package session

import "time"

const (
	// recentWork is how long a session counts as busy after its last message or operation. It exceeds a second, so that a health check
	// which runs once per second cannot miss any.
	recentWork = 1200 * time.Millisecond
	// interactiveFor is how long after a small message or operation more of them are expected.
	interactiveFor = time.Second
)

// activity remembers when the session last had traffic. That sets the rate of heartbeats, and how much bulk may be in flight.
type activity struct {
	lastWork  time.Duration // of any message or operation, in either direction
	lastSmall time.Duration // of a small one of ours
}

func (a *activity) noteWork(now time.Duration) { a.lastWork = now }

func (a *activity) noteSmall(now time.Duration) { a.lastSmall = now }

func (a *activity) recent(now time.Duration) bool {
	return a.lastWork > 0 && now-a.lastWork < recentWork
}

// interactive reports whether small messages or operations are being sent, whose latency suffers behind bulk.
func (a *activity) interactive(now time.Duration) bool {
	return a.lastSmall != 0 && now-a.lastSmall <= interactiveFor
}
