// Package bubble runs tests in virtual time.
//
// Owner: tests that start whole nodes.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	cmap "github.com/orcaman/concurrent-map"

	"railyard/internal/support/raced"
)

// An actor system makes 1,024 of these maps. With 32 shards each, that is a third of the time of tests that start many nodes.
func init() { cmap.SHARD_COUNT = 1 }

// Test is synctest.Test, on one processor if the race detector is on. All timers of a bubble share one context of the detector
// (unlockAndRun in runtime/time.go), which crashes if two processors run due timers at once: https://go.dev/issue/78156. It finds races by
// their ordering, and so needs no second processor.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raced.On {
		running.enter()
		defer running.leave()
	}
	synctest.Test(t, f)
}

// bubbles keeps the process on one processor until the last of several parallel bubbles has ended.
type bubbles struct {
	mu         sync.Mutex
	count      int
	processors int // before the first began
}

var running bubbles

func (b *bubbles) enter() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.count == 0 {
		b.processors = runtime.GOMAXPROCS(1)
	}
	b.count++
}

func (b *bubbles) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count--
	if b.count == 0 {
		runtime.GOMAXPROCS(b.processors)
	}
}
