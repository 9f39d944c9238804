package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/errs"
	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/rail"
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

// This part says what a caller was waiting for when its deadline passed. These errors are only text: what they describe is no result,
// and must not change what errors.Is finds.

var (
	errUnfinished      = errors.New("the transfer was still in progress")
	errBehindDocuments = errors.New("the put had not begun, because the actor that it notifies had earlier large messages to decode")
)

// whyUnfinished describes an operation that has no result yet.
func (e *Endpoint) whyUnfinished(o *operation) error {
	why := errUnfinished
	e.inspect(func() {
		if o.s != nil && e.s.AwaitsDecoding(o.s) {
			why = errBehindDocuments
		}
	})
	return why
}

// outage describes why nothing reaches the peer. It returns nil while a rail works.
func (e *Endpoint) outage() error {
	var silent, connected bool
	var lasted time.Duration
	e.inspect(func() {
		silent = e.s.Silent() && e.s.SilentSince() != 0
		connected = len(e.links.allAttached()) > 0
		lasted = e.m.now() - e.s.SilentSince()
	})
	if !silent {
		return nil
	}
	if lasted > time.Second {
		lasted = lasted.Round(time.Second)
	}
	lasted = lasted.Round(time.Millisecond)
	failure := e.railFailure()
	if connected || failure == nil || isSilence(failure) {
		return fmt.Errorf("the peer has been silent for %s", lasted)
	}
	return fmt.Errorf("no rail has worked for %s (%s)", lasted, describeFailure(failure))
}

// isSilence reports whether a rail's failure says only that the peer has not responded.
func isSilence(failure error) bool {
	if silence, ok := errors.AsType[*rail.SilenceError](failure); ok {
		return silence.Symptom != rail.NoCarrier
	}
	return errors.Is(failure, context.DeadlineExceeded) || errors.Is(failure, os.ErrDeadlineExceeded)
}

// Explain returns the error of a wait for the peer whose context has ended with end. At a deadline, its text names the outage if there
// is one. If there is none, it has the text of the error otherwise.
func (p Peer) Explain(end, otherwise error) error {
	if !errors.Is(end, context.DeadlineExceeded) {
		return cause.Ended(end, nil)
	}
	return cause.Ended(end, cmp.Or(p.e.outage(), otherwise))
}

// Locate returns how far a call has come; see session.Session.
func (p Peer) Locate(target, sender, id string) (stage session.Stage) {
	p.e.inspect(func() { stage = p.e.s.Locate(target, sender, id) })
	return stage
}

// blameOutage corrects the error of a wait for credit that a context has ended: during an outage, it is not the actor that is slow.
func (e *Endpoint) blameOutage(err, end error) error {
	if !errors.Is(err, end) {
		return err
	}
	if outage := e.outage(); outage != nil {
		return cause.Mark(cause.Ended(end, outage), err)
	}
	return err
}

// abandoned returns the error of an operation that was canceled because its context has ended, and that has then had this result.
func (e *Endpoint) abandoned(kind rma.OpKind, result, ended error) error {
	switch {
	case errors.Is(result, rma.ErrOutcomeUnknown):
		ended = rma.Unknown(ended)
	case !errors.Is(result, rma.ErrCanceled): // it has failed by itself
		return cause.Mark(result, ended)
	}
	return cause.During(cause.Transfer(kind.String(), e.address), cause.New(ended.Error(), result, ended))
}
