//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// A domain's stock starts at minStock windows when a region is first exposed, and grows with use up to maxStock.
	minStock, maxStock = 8, 256
	// allocationRetry is how long a failure to allocate a window is remembered.
	allocationRetry = 100 * time.Millisecond
)

// errNoWindow means that a region has to be copied until a window is available.
var errNoWindow = fmt.Errorf("%w: no memory window is available", errNotYet)

// windowStock holds a domain's spare windows, so that exposing a region never waits for the firmware. Background jobs refill it.
type windowStock struct {
	mu         sync.Mutex
	spare      []*window
	target     int
	allocating int           // at most maxControlCalls
	allocated  chan struct{} // closed when the next allocation returns; nil if no caller waits
	err        error         // of the latest allocation
	failedAt   time.Time
}

// takeWindow returns a spare window. If there is none, retry is closed when there may be one, or is nil if none is being allocated.
// The error is errNoWindow, or wraps errors.ErrUnsupported.
func (d *domain) takeWindow() (w *window, retry <-chan struct{}, err error) {
	s := &d.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := len(s.spare); n > 0 {
		w, s.spare[n-1], s.spare = s.spare[n-1], nil, s.spare[:n-1]
	}
	s.target = min(s.target+1, maxStock)
	d.refill()
	switch {
	case w != nil:
		return w, nil, nil
	case errors.Is(s.err, errors.ErrUnsupported):
		return nil, nil, s.err
	case s.allocating > 0 && s.allocated == nil:
		s.allocated = make(chan struct{})
	}
	return nil, s.allocated, errNoWindow
}

// returnWindow takes back a window that was never bound.
func (d *domain) returnWindow(w *window) {
	d.stock.mu.Lock()
	defer d.stock.mu.Unlock()
	d.stock.spare = append(d.stock.spare, w)
}

// prepareWindows starts to fill the stock, for a region that will need a window once it is registered.
func (d *domain) prepareWindows() {
	d.stock.mu.Lock()
	defer d.stock.mu.Unlock()
	d.refill()
}

// refill starts allocations. Called with the stock's lock held.
func (d *domain) refill() {
	s := &d.stock
	s.target = max(s.target, minStock)
	if s.err != nil && time.Since(s.failedAt) < allocationRetry {
		return
	}
	for len(s.spare)+s.allocating < s.target && s.allocating < maxControlCalls && d.background(d.allocateWindow) {
		s.allocating++
	}
}

func (d *domain) allocateWindow() {
	w, err := d.card.newWindow()
	s := &d.stock
	s.mu.Lock()
	defer s.mu.Unlock()
	s.allocating--
	if s.err = err; err == nil {
		s.spare = append(s.spare, w)
	} else {
		s.failedAt = time.Now()
		d.kind.counters.failures.Add(1)
	}
	if s.allocated != nil {
		close(s.allocated)
		s.allocated = nil
	}
	d.refill()
}

// free frees the spare windows. The domain has no user left.
func (s *windowStock) free() {
	for _, w := range s.spare {
		if w.free() != nil {
			return // closing the device frees the rest
		}
	}
}
