package locate

import (
	"context"
	"time"

	"railyard/endpoint/internal/errs"
)

// stagger is how long a race waits before it starts the second attempt, and then each later one.
type stagger struct{ first, later time.Duration }

// The first attempt is the one most likely to be right, so it gets a head start.
var (
	addressStagger = stagger{250 * time.Millisecond, 25 * time.Millisecond}
	sourceStagger  = stagger{150 * time.Millisecond, 25 * time.Millisecond}
	unpinStagger   = stagger{300 * time.Millisecond, 0}
)

// RaceAddresses calls connect for each of one node's addresses, giving the first a head start, and returns the first success.
func RaceAddresses[T any](ctx context.Context, addresses []string, connect func(context.Context, string) (T, error)) (T, error) {
	won, failures := race(ctx, len(addresses), addressStagger, func(ctx context.Context, i int) (T, error) {
		return connect(ctx, addresses[i])
	})
	if len(won) == 0 {
		var none T
		return none, errs.Join(failures...)
	}
	return won[0], nil
}

// race runs attempts 0 to n-1 in the manner of Happy Eyeballs (RFC 8305): the next one starts when one fails or after a delay, and the
// first success cancels the rest. It returns when all that started have ended. won has the successes in the order in which they came,
// and failures has one entry for each attempt that started.
func race[T any](ctx context.Context, n int, delay stagger, attempt func(context.Context, int) (T, error)) (won []T, failures []error) {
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
		if i := len(failures); i < n && (i == 0 || ctx.Err() == nil) {
			failures, running = append(failures, nil), running+1
			go func() {
				o := outcome{index: i}
				o.err = errs.Recover(func() (err error) {
					o.value, err = attempt(ctx, i)
					return err
				})
				outcomes <- o
			}()
		}
		if running == 0 {
			return won, failures
		}
		next := timer.C
		if len(failures) == n {
			next = nil
		}
		select {
		case <-next:
		case o := <-outcomes:
			failures[o.index], running = o.err, running-1
			if o.err == nil {
				won = append(won, o.value)
				cancel()
			}
		}
	}
}
