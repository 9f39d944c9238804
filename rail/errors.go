package rail

import (
	"errors"
	"fmt"

	"railyard/supervision"
	"railyard/wire"
)

// ErrNotNeeded is returned by Joiner.Join if the suspect connection has answered while its replacement was being dialed. It does not count
// as a failure.
var ErrNotNeeded = errors.New("replacement connection dropped because the old one recovered")

// ErrSuperseded is the cause of a generation's end if a newer one replaces it.
var ErrSuperseded = errors.New("connection replaced by a newer one")

// ErrStopped is the cause of a generation's end if its transport, rail or endpoint is stopped.
var ErrStopped = errors.New("stopped locally")

// errRestarted is the cause of a generation's end if its rail actor panics.
var errRestarted = &PanicError{Value: "rail: actor restarted"}

// The causes of RailNeverUp for a rail that has had no failure.
var (
	errNotDialed    = errors.New("not dialed by the peer (check its NIC and route)")
	errStillDialing = errors.New("first dial still in progress (check the NIC and route)")
)

// errRetired is the cause of a generation's end if the session gives none.
var errRetired = errors.New("connection retired by the session")

// PanicError is a panic that a connection's goroutine has recovered, so that it ends one generation instead of the process.
type PanicError struct {
	Value any
	Stack []byte
}

// Error includes the panic's value, but not the stack.
func (e *PanicError) Error() string {
	return fmt.Sprintf("rail: panic in a transport or during delivery: %v", e.Value)
}

// Unwrap returns the panic's value if that is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// Classed is an error that states its own failure class, such as a refused handshake.
//
// Plumbing: applications do not need it.
type Classed interface {
	error
	FailureClass() supervision.Class
}

// Classify returns the failure class of err. An unknown error is transient, which at worst costs another dial.
func Classify(err error) supervision.Class {
	if failure, ok := errors.AsType[*supervision.Failure](err); ok {
		return failure.Class
	}
	if classed, ok := errors.AsType[Classed](err); ok {
		return classed.FailureClass()
	}
	var panicked *PanicError
	if errors.As(err, &panicked) || errors.Is(err, wire.ErrMalformed) {
		return supervision.Bug
	}
	var silence *SilenceError
	if errors.As(err, &silence) || errors.Is(err, ErrSuperseded) || errors.Is(err, wire.ErrChecksum) {
		return supervision.Path
	}
	return supervision.ClassOf(err)
}
