// Package diskwatch measures the health of a node's disk: how long its oldest operation has been in flight, and whether it returns errors.
//
// A system call on a hung disk cannot be interrupted, so the code that does I/O only records it here. The member polls the result.
package diskwatch

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// RetryPause is the time between two attempts at a write that has failed.
	RetryPause = 200 * time.Millisecond

	// A bad sector fails a few reads until it is rewritten, which is no reason to give up on the disk. Each failed read adds readCost to a
	// debt that time pays off, and the disk counts as failing above readLimit.
	readCost  = 250 * time.Millisecond
	readLimit = 16 * readCost

	free = -1
)

// Watch is safe for concurrent use. A nil Watch records nothing, and does not retry.
type Watch struct {
	mu       sync.Mutex
	now      time.Duration   // advanced by Poll only, so that the time for which the process was stopped is not blamed on the disk
	began    []time.Duration // by Op, or free
	err      error           // since the last Poll
	readDebt time.Duration
}

// Op identifies an operation in flight.
type Op int

// Begin records the start of an operation.
func (w *Watch) Begin() Op {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	at := slices.Index(w.began, free)
	if at < 0 {
		at, w.began = len(w.began), append(w.began, free)
	}
	w.began[at] = w.now
	return Op(at)
}

// End records that an operation has returned.
func (w *Watch) End(op Op) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began[op] = free
}

// Failed records an error that keeps the node from storing data.
func (w *Watch) Failed(err error) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = err
}

// ReadFailed records a read error. Only a run of them counts against the disk.
func (w *Watch) ReadFailed(err error) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readDebt = min(w.readDebt+readCost, readLimit+readCost)
	if w.readDebt > readLimit {
		w.err = fmt.Errorf("reads keep failing: %w", err)
	}
}

// Retry times write, and repeats it until it succeeds or giveUp returns true. To its caller a disk that returns errors thus looks like
// one that hangs. Write must be safe to repeat, and has to rewrite whatever a failed sync may have discarded.
func (w *Watch) Retry(giveUp func() bool, write func() error) error {
	for {
		op := w.Begin()
		err := write()
		w.End(op)
		if err == nil || w == nil {
			return err
		}
		w.Failed(err)
		if giveUp() {
			return err
		}
		time.Sleep(RetryPause)
	}
}

// Poll advances the clock. It returns the age of the oldest operation in flight, and the latest failure since the previous call.
func (w *Watch) Poll(elapsed time.Duration) (delay time.Duration, err error) {
	if w == nil {
		return 0, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, began := range w.began {
		if began != free {
			delay = max(delay, w.now-began) // before the clock moves: an operation may have begun just now
		}
	}
	w.now += elapsed
	w.readDebt = max(0, w.readDebt-elapsed)
	err, w.err = w.err, nil
	return delay, err
}
