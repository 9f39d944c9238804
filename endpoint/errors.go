package endpoint

import (
	"errors"

	"railyard/endpoint/internal/errs"
	"railyard/internal/cause"
	"railyard/supervision"
)

// join combines the errors that are not nil into one with a single-line message.
func join(list ...error) error { return errs.Join(list...) }

// safely calls f, and returns a panic in it as a *rail.PanicError.
func safely(f func() error) error { return errs.Recover(f) }

// connectError returns the error of a search for a peer. It begins with why, and also matches the outcomes, such as rma.ErrNoRoute.
func connectError(address string, why error, outcomes ...error) error {
	if why == nil {
		why = errNoAnswer
	}
	if failure, ok := errors.AsType[*supervision.Failure](why); ok && failure.Err != nil {
		why = cause.Reword(why, "%v", failure.Err)
	}
	return cause.Reword(join(join(outcomes...), why), "%v (connecting to %s: %v)", why, address, join(outcomes...))
}
