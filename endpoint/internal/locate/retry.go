package locate

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"railyard/internal/base/cause"
)

// The time from the start of one attempt to the start of the next doubles between these bounds.
const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// Backoff paces repeated attempts to find a node, and remembers why they fail. The zero value is ready. One goroutine makes the
// attempts; Cause may be called from any.
type Backoff struct {
	cause atomic.Pointer[error]
}

// Retry calls attempt until it reports that it is done, and then returns true, or until ctx ends. A receive from hurry cuts a pause short.
func (b *Backoff) Retry(ctx context.Context, hurry <-chan struct{}, attempt func() (done bool, err error)) bool {
	for delay := minBackoff; ; delay = min(2*delay, maxBackoff) {
		began := time.Now()
		done, err := attempt()
		if done {
			return true
		}
		if b.Cause() == nil || !isTimeout(err) {
			b.cause.Store(&err)
		}
		select {
		case <-time.After(delay - time.Since(began)):
		case <-hurry:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return false
		}
	}
}

// Cause returns the most informative failure so far, or nil. A timeout never replaces an earlier failure: the last attempt is usually
// cut short by the caller's deadline, and would otherwise hide an error such as a rejected certificate.
func (b *Backoff) Cause() error {
	if err := b.cause.Load(); err != nil {
		return *err
	}
	return nil
}

// Summary returns a failure in a form that is cheap to pass to many waiters. That of a timeout has only its text.
func Summary(err error) error {
	if isTimeout(err) {
		return errors.New(err.Error())
	}
	return cause.Mark(err)
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, context.DeadlineExceeded)
}
