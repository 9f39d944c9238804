package inlet

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// Synctest also fails each of these tests if Close leaves a goroutine behind.

func TestBlockedTasksHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewWorkers()
		defer p.Close()
		q, gate := p.Queue(), make(chan struct{})
		var started atomic.Int64
		const tasks = 3 * maxKeptTasks
		for i := range tasks {
			q.Go(func() {
				started.Add(1)
				switch i % 16 {
				case 0:
					<-gate
				case 1:
					runtime.Goexit()
				case 2:
					if i < 160 { // each costs a thread
						runtime.LockOSThread()
					}
				}
			})
		}
		synctest.Wait()
		require.EqualValues(t, tasks, started.Load())
		close(gate)
		synctest.Wait()
		if reusable {
			require.Len(t, q.idle, maxIdle)
		}
		require.LessOrEqual(t, cap(q.tasks), maxKeptTasks)
	})
}

func TestGoroutinesAreReusedUntilClose(t *testing.T) {
	needReuse(t)
	synctest.Test(t, func(t *testing.T) {
		p := NewWorkers()
		q, runs := p.Queue(), 0
		for range 100 {
			q.Go(func() { runs++ })
			synctest.Wait()
			require.Len(t, q.idle, 1)
		}
		p.Close()
		q.Go(func() { runs++ })
		synctest.Wait()
		require.Equal(t, 101, runs)
	})
}
