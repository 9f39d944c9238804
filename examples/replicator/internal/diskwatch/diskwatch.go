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

	// A bad sector may fail a few reads until it is rewritten, which is no reason to give up on the disk. Each failure adds readCost to a
	// penalty that falls with time, and the disk counts as failing above readLimit. It does not fall during a run of failing reads,
	// so the count does not depend on how slowly they fail.
	readCost  = 250 * time.Millisecond
	readLimit = 16 * readCost

	// A disk reads too slowly if it is busy for longer than Timeout beyond an allowance of Timeout/readShare for each read. Concurrent
	// reads share the time, so a deep queue alone does not count. It is also too slow if a whole request takes requestFactor times Timeout.
	readShare     = 20
	requestFactor = 3

	free = -1
)

// Watch is safe for concurrent use. A nil Watch records nothing, and does not retry.
type Watch struct {
	Timeout time.Duration // the disk's deadline; with 0, reads are never too slow

	mu          sync.Mutex
	now         time.Duration // advanced by Poll only, so that the time for which the process was stopped is not blamed on the disk
	began       starts
	err         error // since the last Poll
	readPenalty time.Duration
	failing     bool // the latest read has failed

	reads    int // in flight
	requests starts
	overtime time.Duration // spent on reads beyond their allowance
}

// starts has the time at which each Op began, or free.
type starts []time.Duration

func (s *starts) add(now time.Duration) Op {
	at := slices.Index(*s, free)
	if at < 0 {
		at, *s = len(*s), append(*s, free)
	}
	(*s)[at] = now
	return Op(at)
}

// oldest returns the age of the oldest Op, or 0.
func (s *starts) oldest(now time.Duration) (age time.Duration) {
	for _, began := range *s {
		if began != free {
			age = max(age, now-began)
		}
	}
	return age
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
	return w.began.add(w.now)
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

// BeginRead is Begin for one read of at most an extent. EndRead ends it.
func (w *Watch) BeginRead() Op {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads++
	return w.began.add(w.now)
}

// EndRead records that a read has returned.
func (w *Watch) EndRead(op Op) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reads--
	w.failing = false
	w.began[op], w.overtime = free, max(0, w.overtime-w.Timeout/readShare)
}

// BeginRequest records the start of a client's request, which may take many reads. EndRequest ends it.
func (w *Watch) BeginRequest() Op {
	if w == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.requests.add(w.now)
}

// EndRequest records that a request has ended.
func (w *Watch) EndRequest(op Op) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests[op] = free
}

// SlowReads reports whether reads are too slow, as of the latest Poll.
func (w *Watch) SlowReads() bool {
	if w == nil || w.Timeout == 0 {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.overtime > w.Timeout || w.requests.oldest(w.now) > requestFactor*w.Timeout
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

// ReadFailed records a read error, after its EndRead. Only a run of them counts against the disk.
func (w *Watch) ReadFailed(err error) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failing = true
	w.readPenalty = min(w.readPenalty+readCost, readLimit+readCost)
	if w.readPenalty > readLimit {
		w.err = fmt.Errorf("reads keep failing: %w", err)
	}
}

// Retry times write, and repeats it until it succeeds or giveUp returns true. To its caller a disk that returns errors thus looks like
// one that hangs. Write must be safe to repeat, and has to rewrite whatever a failed sync may have discarded.
func (w *Watch) Retry(giveUp func() bool, write func() error) error {
	return w.Repeat(giveUp, func() error {
		defer w.End(w.Begin())
		return write()
	})
}

// Repeat is Retry without a deadline, for work of many operations.
func (w *Watch) Repeat(giveUp func() bool, write func() error) error {
	for {
		err := write()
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
	delay = w.began.oldest(w.now) // before the clock moves: an operation may have begun just now
	switch {
	case w.reads > 0:
		w.overtime = min(w.overtime+elapsed, 2*w.Timeout)
	case w.overtime > w.Timeout: // it has been reported, and the disk gets a new chance
		w.overtime = 0
	}
	w.now += elapsed
	if !w.failing || w.reads == 0 {
		w.readPenalty = max(0, w.readPenalty-elapsed)
	}
	err, w.err = w.err, nil
	return delay, err
}
