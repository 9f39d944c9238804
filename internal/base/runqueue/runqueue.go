// Package runqueue measures how long this process's goroutines wait for a CPU, so that a timeout does not blame that wait on the network,
// and the operator learns of it. docs/internals/connections.md says why the session and the failure detector judge lateness by themselves.
package runqueue

import (
	"runtime"
	"time"
)

// Lag yields, and returns how long that took. It is 0 on the fake clock of testing/synctest.
func Lag() time.Duration {
	began := time.Now()
	runtime.Gosched()
	return time.Since(began)
}

const (
	// turns is how often a connection attempt's goroutines wait for a CPU, with a margin for a queue that grows.
	turns = 8
	// maxExtension bounds the effect of a pause of the process during the measurement.
	maxExtension = 4 * time.Second
)

// Extend returns the timeout for a step of a connection attempt. An attempt that a late process gives up is repeated, and makes it later.
func Extend(timeout time.Duration) time.Duration { return timeout + min(turns*Lag(), maxExtension) }
