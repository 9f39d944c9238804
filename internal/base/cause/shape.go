package cause

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"railyard/internal/base/escape"
)

// An error that reaches the application has up to three parts:
//
//	call HOST/store: the peer has restarted; the request has not run
//
// The public function adds the operation and its peer with During, and the outcome with WithOutcome. Inner layers give only the cause.
// They attach the sentinels for errors.Is with New, Mark or Reword, which do not print them.

// New returns an error with that text, which matches the kinds. Those that are nil are left out.
func New(text string, kinds ...error) error {
	if len(kinds) == 1 {
		return &reworded{kinds[0], text}
	}
	return &reworded{errors.Join(kinds...), text}
}

// Mark returns an error with the text of err, which matches the kinds too.
func Mark(err error, kinds ...error) error {
	return New(err.Error(), append([]error{err}, kinds...)...)
}

// Reword returns an error that has another text, and matches all that err does.
func Reword(err error, format string, args ...any) error {
	return &reworded{err, fmt.Sprintf(format, args...)}
}

type reworded struct {
	err  error
	text string
}

func (r *reworded) Error() string { return r.text }
func (r *reworded) Unwrap() error { return r.err }

// During puts the name of an operation, such as "call HOST/store", before its error. That replaces the name of an operation which was
// only a step of this one. The result is nil if err is.
func During(name string, err error) error {
	if err == nil {
		return nil
	}
	if len(name) > maxOperation {
		name = escape.Cut(name)
	}
	return &operation{name, Bare(err)}
}

// maxOperation is more than the name of an operation takes whose address and target are within their limits.
const maxOperation = 4 << 10

// Bare undoes During.
func Bare(err error) error {
	if o, ok := err.(*operation); ok { //nolint:errorlint // a wrapped one is part of the cause, such as a handler's own call
		return o.err
	}
	return err
}

type operation struct {
	name string
	err  error
}

func (o *operation) Error() string { return escape.Text(o.name) + ": " + o.err.Error() }

// Is serves errors.Is, for the layer that Unwrap skips. It must not look further, or each nested call would double the search.
func (o *operation) Is(target error) bool {
	skipped, ok := o.err.(*reworded)
	return ok && error(skipped) == target
}

// Unwrap skips a layer that only has a text: programs may compare the result with a sentinel.
func (o *operation) Unwrap() error {
	if r, ok := o.err.(*reworded); ok { //nolint:errorlint // only that layer
		return r.err
	}
	return o.err
}

// Transfer returns the name of a put, get or flush for During. The peer may be empty.
func Transfer(kind, peer string) string {
	switch {
	case peer == "":
		return kind
	case kind == "get":
		return kind + " from " + peer
	}
	return kind + " to " + peer
}

// WithOutcome appends what has become of the operation to its cause. The result matches both.
func WithOutcome(err, outcome error) error { return &concluded{err, outcome} }

// WithoutOutcome undoes WithOutcome.
func WithoutOutcome(err error) error {
	if c, ok := err.(*concluded); ok { //nolint:errorlint // see Bare
		return c.err
	}
	return err
}

type concluded struct{ err, outcome error }

func (c *concluded) Error() string   { return c.err.Error() + "; " + c.outcome.Error() }
func (c *concluded) Unwrap() []error { return []error{c.outcome, c.err} }

// Ended returns the error of a wait that was cut short by end, which is usually a context's error. obstacle says what it was waiting for,
// and may be nil. The result matches both.
func Ended(end, obstacle error) error {
	text := end.Error()
	switch end { //nolint:errorlint // a wrapped one has more to say
	case context.DeadlineExceeded:
		text = "deadline exceeded"
	case context.Canceled:
		text = "canceled"
	}
	if obstacle != nil {
		text += ": " + obstacle.Error()
	}
	return New(text, obstacle, end)
}

// Brief leaves the addresses and the system call out of the text of a socket's error, also after During. It returns any other error
// as it is.
//
//nolint:errorlint // a wrapped one has been described already
func Brief(err error) error {
	err = Bare(err)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return New("connection closed by peer", err)
	}
	switch socket := err.(type) {
	case *net.OpError:
		return Reword(err, "%v", Brief(socket.Err))
	case *os.SyscallError:
		return Reword(err, "%v", socket.Err)
	}
	return err
}
