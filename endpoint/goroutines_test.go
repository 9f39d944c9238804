package endpoint

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// A timer may start work just as the last goroutine of a node ends.
func TestGoroutinesMayStartWhileShutdownWaits(t *testing.T) {
	const tasks = 8
	for range 5000 {
		var g goroutineGroup
		var ran atomic.Int32
		var timer sync.WaitGroup
		ended := make(chan struct{})
		timer.Go(func() {
			<-ended
			for range tasks {
				g.start(func() { ran.Add(1) })
			}
		})
		g.start(func() { close(ended) })
		g.wait()
		timer.Wait()
		require.EqualValues(t, tasks, ran.Load(), "each was awaited, or ran in its caller")
	}
}
