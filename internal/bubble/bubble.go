// Package bubble runs tests in virtual time.
//
// Owner: tests that start whole nodes.
package bubble

import (
	"runtime"
	"testing"
	"testing/synctest"

	"railyard/internal/raced"
)

// Test is synctest.Test, on one processor if the race detector is on. All timers of a bubble share one context of the detector
// (unlockAndRun in runtime/time.go), which crashes if two processors run due timers at once: https://go.dev/issue/78156. It finds races by
// their ordering, and so needs no second processor. The calling test must not be parallel.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raced.On {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	}
	synctest.Test(t, f)
}
