package endpoint

import (
	"context"
	"time"
)

// stagger is how long a race waits for its first attempt before it starts the second, and then between the others.
type stagger struct{ first, later time.Duration }

// race runs attempts 0 to n-1 in the manner of Happy Eyeballs (RFC 8305): the next one starts when one fails or after a delay. The
// first success cancels the rest. It returns when all have ended, with every success, the first one first, and the errors by attempt.
func race[T any](ctx context.Context, n int, delay stagger, attempt func(context.Context, int) (T, error)) (won []T, errs []error) {
	type outcome struct {
		index int
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome)
	timer := time.NewTimer(delay.first)
	defer timer.Stop()
	for running := 0; ; timer.Reset(delay.later) {
		if i := len(errs); i < n && (i == 0 || ctx.Err() == nil) {
			errs, running = append(errs, nil), running+1
			go func() {
				o := outcome{index: i}
				o.err = safely(func() (err error) {
					o.value, err = attempt(ctx, i)
					return err
				})
				outcomes <- o
			}()
		}
		if running == 0 {
			return won, errs
		}
		next := timer.C
		if len(errs) == n {
			next = nil
		}
		select {
		case <-next:
		case o := <-outcomes:
			errs[o.index], running = o.err, running-1
			if o.err == nil {
				won = append(won, o.value)
				cancel()
			}
		}
	}
}
