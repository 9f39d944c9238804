// Package cause makes errors state their true cause, in one shape (shape.go). It also keeps the library's own contexts and sockets out
// of those that callers see.
//
// The library uses contexts for its own time limits and cancellations, such as that of a dial. A caller would take their errors for the
// end of its own context, and a retry loop would stop. Likewise, it would take the io.EOF of a rail's socket for the end of its stream.
package cause

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
)

// Of returns err with its true cause, which may be nil. The result matches all that the two do, except that it matches
// one of the ambiguous errors only if cause does. It is nil if err is.
func Of(err, cause error) error {
	if err == nil {
		return nil
	}
	if o, ok := err.(*operation); ok { //nolint:errorlint // see Bare
		return During(o.name, Of(o.err, cause))
	}
	if cause != nil && !errors.Is(err, cause) {
		err = Ended(cause, err)
	}
	if !isAmbiguous(err) {
		return err
	}
	return corrected{err, cause}
}

// Hide is Of for an error that no context of a caller has caused.
func Hide(err error) error { return Of(err, nil) }

// ambiguous lists the errors that a caller takes as news of its own context, deadline or stream.
var ambiguous = []error{context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded, net.ErrClosed, io.EOF, io.ErrUnexpectedEOF}

func isAmbiguous(err error) bool {
	return slices.ContainsFunc(ambiguous, func(target error) bool { return errors.Is(err, target) })
}

// corrected has no Unwrap, through which errors.Is would find what it hides.
type corrected struct{ err, cause error }

func (c corrected) Error() string { return c.err.Error() }

// Is serves errors.Is.
func (c corrected) Is(target error) bool {
	if slices.Contains(ambiguous, target) {
		return errors.Is(c.cause, target)
	}
	return errors.Is(c.err, target)
}

// As serves errors.As.
func (c corrected) As(target any) bool { return errors.As(c.err, target) }

// Without returns an error that has the text of err, and matches all that err does except kind.
func Without(err, kind error) error { return &excepted{err, kind} }

// excepted has no Unwrap either.
type excepted struct{ err, kind error }

func (e *excepted) Error() string { return e.err.Error() }

// Is serves errors.Is.
func (e *excepted) Is(target error) bool {
	return !errors.Is(e.kind, target) && errors.Is(e.err, target)
}

// As serves errors.As.
func (e *excepted) As(target any) bool { return errors.As(e.err, target) }
