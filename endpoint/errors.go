package endpoint

import "railyard/endpoint/internal/errs"

// join combines the errors that are not nil into one with a single-line message.
func join(list ...error) error { return errs.Join(list...) }

// safely calls f, and returns a panic in it as a *rail.PanicError.
func safely(f func() error) error { return errs.Recover(f) }
