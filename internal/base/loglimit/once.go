package loglimit

import (
	"maps"
	"strings"
	"sync"
	"time"
	"unicode"
)

const (
	// onceFor is how long a failure stays logged, and maxOnce how many do. Further ones are left to the logger's own limit.
	onceFor = time.Hour
	maxOnce = 1024
)

// Once remembers the failures that have been logged, so that the retries of one peer yield one line. The zero value is ready for use, by
// any goroutine.
type Once struct {
	mu     sync.Mutex
	logged map[failure]time.Time
}

type failure struct{ peer, reason string }

// First reports whether a failure is new for that peer. Errors that differ only in their digits, such as ports and times, are the same.
func (o *Once) First(peer string, err error) bool {
	const maxReason = 256
	text := strings.Join(strings.FieldsFunc(err.Error(), unicode.IsDigit), "")
	f := failure{peer, strings.Clone(text[:min(len(text), maxReason)])}
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if at, ok := o.logged[f]; ok && now.Sub(at) < onceFor {
		return false
	}
	maps.DeleteFunc(o.logged, func(_ failure, at time.Time) bool { return now.Sub(at) >= onceFor })
	if o.logged == nil {
		o.logged = make(map[failure]time.Time)
	}
	if len(o.logged) < maxOnce {
		o.logged[f] = now
	}
	return true
}

// Succeeded forgets a peer's failures, so that the next one is logged again.
func (o *Once) Succeeded(peer string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	maps.DeleteFunc(o.logged, func(f failure, _ time.Time) bool { return f.peer == peer })
}
