package nodeapi

import (
	"fmt"
	"sync"
	"time"

	"railyard/snapshot"
)

// seriesPause is the time without a failed call that ends a series. A slow call is reported for as long.
const seriesPause = 10 * time.Second

// FailedCalls follows the latest series of failed calls. It is safe for concurrent use.
type FailedCalls struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	count       uint64
	first, last time.Time
	err         error
}

// Add records a call that did not run, or whose outcome is unknown.
func (f *FailedCalls) Add(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if now.Sub(f.last) >= seriesPause {
		f.count, f.first = 0, now
	}
	f.count, f.last, f.err = f.count+1, now, err
}

// Report returns the series, or zero if it has ended.
func (f *FailedCalls) Report() snapshot.FailedCalls {
	f.mu.Lock()
	count, first, last, err := f.count, f.first, f.last, f.err
	f.mu.Unlock()
	if time.Since(last) >= seriesPause {
		return snapshot.FailedCalls{}
	}
	return snapshot.FailedCalls{Count: count, Since: first, Error: fmt.Sprintf("%.512v", err)} // that may run the application's code
}
