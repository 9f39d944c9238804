//go:build unix

package counters

import (
	"context"
	"sync"
	"time"
)

// StartLoad calls each counter that calls another, over and over. Its result ends that, and returns the first error.
func (a *App) StartLoad() (stop func() error) {
	running, end := context.WithCancel(context.Background())
	failures := make(chan error, Nested)
	var callers sync.WaitGroup
	for number := range Nested {
		callers.Go(func() {
			for ; running.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if _, err := a.Add(context.Background(), number); err != nil {
					failures <- err
					return
				}
			}
		})
	}
	return func() error {
		end()
		callers.Wait()
		close(failures)
		return <-failures
	}
}
