package endpoint

import (
	"errors"
	"sync"

	"go.uber.org/zap"

	"railyard/rail"
)

// goroutineGroup tracks a node's goroutines, so that Shutdown can wait for them. Unlike a sync.WaitGroup, it accepts new work at any time.
type goroutineGroup struct {
	log     *zap.Logger
	running sync.WaitGroup
	mu      sync.Mutex // orders start against the end of wait
	closed  bool
}

// start runs f in a new goroutine, where a panic is logged and does not end the process. Once wait has returned, no goroutine may be
// left behind, so f runs in the caller's.
func (g *goroutineGroup) start(f func()) {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		f()
		return
	}
	g.running.Add(1)
	g.mu.Unlock()
	go func() {
		defer g.running.Done()
		err := safely(func() error {
			f()
			return nil
		})
		if bug, ok := errors.AsType[*rail.PanicError](err); ok {
			g.log.Error("internal panic in a node goroutine", zap.Error(err), zap.ByteString("stack", bug.Stack))
		}
	}()
}

// wait waits for all goroutines, including those that they start.
func (g *goroutineGroup) wait() {
	g.running.Wait()
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.running.Wait() // for any that started between the first wait and the lock
}
