package endpoint

import (
	"context"
	"errors"
	"syscall"

	"go.uber.org/zap"

	"railyard/endpoint/internal/errs"
	"railyard/endpoint/internal/handshake"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/supervision"
)

// join combines the errors that are not nil into one with a single-line message.
func join(list ...error) error { return errs.Join(list...) }

// safely calls f, and returns a panic in it as a *rail.PanicError.
func safely(f func() error) error { return errs.Recover(f) }

// connectError returns the error of a search for a peer. It has the text of why, and also matches the kinds, such as rma.ErrNoRoute.
func connectError(why error, kinds ...error) error {
	if why == nil {
		why = errNoAnswer
	}
	text := describeFailure(why)
	if expired, ok := errors.AsType[searchExpiredError](join(kinds...)); ok {
		text = expired.Error() + ": " + text
	}
	return cause.New(text, join(kinds...), why)
}

// abandonedSearch returns the error of a search that its caller's context has ended. If the nodes' settings do not match, more time would
// not have helped, so the text leaves the deadline out.
func abandonedSearch(err, end error) error {
	text := err.Error()
	switch {
	case handshake.Incompatible(err), errors.Is(err, cause.ErrSecret):
	case errors.Is(end, context.DeadlineExceeded):
		text += ", until the deadline"
	default:
		text = cause.Ended(end, err).Error()
	}
	return cause.New(text, cause.Of(err, end))
}

// describeFailure returns the cause of a rail's failure, without the rail's number and addresses.
func describeFailure(err error) string {
	if failure, ok := errors.AsType[*supervision.Failure](err); ok && failure.Err != nil {
		err = failure.Err
		if errors.Is(err, syscall.ECONNREFUSED) { // however its transport words that
			err = syscall.ECONNREFUSED
		}
	}
	return cause.Brief(err).Error()
}

// causeField is zap.Error for a line whose other fields name the rail or the peer.
func causeField(err error) zap.Field {
	if err == nil {
		return zap.Skip()
	}
	return zap.Error(cause.New(describeFailure(err), err))
}

// withLastFailure returns the error that ends a session because of its rails. failure may be nil.
func withLastFailure(text string, kind, failure error) error {
	if failure != nil {
		text += ": " + describeFailure(failure)
	}
	return cause.New(text, kind, failure)
}

// opError returns the error of an operation that has not started.
func (e *Endpoint) opError(kind rma.OpKind, err error) error {
	return &rma.OpError{Op: kind.String(), Err: err, Peer: e.address}
}
