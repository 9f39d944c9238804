package rma

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
)

// OpKind is what an operation does.
type OpKind uint8

const (
	// PutOp writes to a peer's region.
	PutOp OpKind = iota
	// GetOp reads from a peer's region.
	GetOp
	// FlushOp waits until everything before it is visible at the peer.
	FlushOp
)

// String gives the name that errors and logs use.
func (k OpKind) String() string {
	switch k {
	case PutOp:
		return "put"
	case GetOp:
		return "get"
	case FlushOp:
		return "flush"
	default:
		return fmt.Sprintf("operation kind %d", uint8(k))
	}
}

// Canceler takes operations back: their owner.
type Canceler interface {
	// CancelOp has op completed: with ErrCanceled where it could be taken back, with
	// ErrOutcomeUnknown where the target could not be asked, else as it went. It returns when that
	// has happened; where ctx ends first it frees the source and completes op with
	// ErrOutcomeUnknown. An error that it gives counts only while op has not completed. It is
	// called any number of times for one op, from any goroutine.
	CancelOp(ctx context.Context, op *Op) error
}

// Attendant is a Canceler that may bring the end about in the goroutine of who waits for it.
//
// Deprecated: Wait still calls it, but no operation of an endpoint implements it.
type Attendant interface{ Attend(ctx context.Context) }

// OpConfig is what an operation is. Its handle keeps Kind and Canceler.
type OpConfig struct {
	Kind OpKind
	// Key and Offset, in bytes, say where at the peer; a flush has neither, nor Data.
	Key    Key
	Offset uint64
	// Data is the source of a put, the destination of a get; its length is the operation's.
	Data []byte
	// Pieces replaces Offset and Data in a vectored operation.
	Pieces  []Piece
	Options Options
	// Canceler is asked by Cancel; nil: the operation cannot be taken back, only awaited.
	Canceler Canceler
}

// Op is the handle of one operation. The application waits, reads the outcome, and may cancel; the
// owner completes. All methods but Init may be called from any goroutine. It must not be copied.
//
// Invariant: it completes once: outcome is set before the channel is closed, and neither changes after.
//
// Small operations come by the million, and each leaves one of these to the collector: it holds what the application may need, and the
// owner the rest.
type Op struct {
	kind     OpKind
	canceler Canceler
	outcome  atomic.Pointer[error]         // what Err gives; nil: it is open
	done     atomic.Pointer[chan struct{}] // nil: nobody has asked for it; told: closed
}

// well is the outcome of all that went well.
var well = new(error)

// closedChannel serves all who ask for the channel of an operation that is over.
var closedChannel = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// told stands for the channel of an operation whose end has been told.
var told = &closedChannel

// NewOp makes an open operation.
func NewOp(c OpConfig) *Op {
	op := new(Op)
	op.Init(&c)
	return op
}

// Init is NewOp for an Op inside a larger struct: once, before anybody else sees it.
func (op *Op) Init(c *OpConfig) { op.kind, op.canceler = c.Kind, c.Canceler }

// Kind is what the operation does.
func (op *Op) Kind() OpKind { return op.kind }

// Done gives a channel that is closed at completion; the same at each call while the operation is
// open.
func (op *Op) Done() <-chan struct{} {
	if op.done.Load() == nil {
		if op.Finished() {
			return closedChannel
		}
		c := make(chan struct{})
		if op.done.CompareAndSwap(nil, &c) && op.Finished() {
			op.tell() // who has completed it meanwhile may not have seen the channel
		}
	}
	return *op.done.Load()
}

// tell closes the channel if somebody has asked for it: once, whoever calls.
func (op *Op) tell() {
	if c := op.done.Load(); c != nil && c != told && op.done.CompareAndSwap(c, told) {
		close(*c)
	}
}

// Awaited tells whether somebody has asked for the channel, and is to be woken.
func (op *Op) Awaited() bool { return op.done.Load() != nil }

// Finished tells whether the operation has completed, well or not.
func (op *Op) Finished() bool { return op.outcome.Load() != nil }

// Err is the outcome: nil if it went well, and nil while it is open (ask Finished, or wait for
// Done). Compare with errors.Is.
func (op *Op) Err() error {
	if outcome := op.outcome.Load(); outcome != nil {
		return *outcome
	}
	return nil
}

// Wait waits for completion and gives Err. Where ctx ends first it gives an error that wraps ctx's,
// and the operation goes on: its buffer is not free.
func (op *Op) Wait(ctx context.Context) error {
	if op.Finished() {
		return op.Err()
	}
	if a, ok := op.canceler.(Attendant); ok {
		a.Attend(ctx)
	}
	select {
	case <-op.Done():
		return op.Err()
	case <-ctx.Done():
		// Both may be ready, and the outcome says more.
		if op.Finished() {
			return op.Err()
		}
		return fmt.Errorf("stopped waiting for a %s that goes on (Cancel it to free its buffer): %w",
			op.Kind(), context.Cause(ctx))
	}
}

// Cancel takes the operation back, and waits until the target has confirmed that, or ctx ends.
//
// Nil: nothing of it is written at the target any more and its buffer is free, because it was
// canceled or had completed, well or not; Err says which. ErrOutcomeUnknown: the buffer is free,
// but the target could not be asked. It may be called more than once.
func (op *Op) Cancel(ctx context.Context) error {
	if !op.Finished() {
		if err := op.cancel(ctx); !op.Finished() {
			return err
		}
	}
	if err := op.Err(); errors.Is(err, ErrOutcomeUnknown) {
		return err
	}
	return nil
}

// cancel gives an error, or the operation has completed.
func (op *Op) cancel(ctx context.Context) error {
	if op.canceler != nil {
		if err := op.canceler.CancelOp(ctx, op); err != nil {
			return err
		}
	}
	// An owner that only took note, or none: what remains is to see it end.
	select {
	case <-op.Done():
		return nil
	case <-ctx.Done():
		return fmt.Errorf("could not cancel a %s in time, its buffer is still in use: %w",
			op.Kind(), context.Cause(ctx))
	}
}

// Complete is for the owner: it ends the operation with err (nil: well) and tells whoever waits.
// Only the first call does anything, and only it gives true.
func (op *Op) Complete(err error) bool {
	outcome := well
	if err != nil {
		failed := err // apart, because only this one has to outlive the call
		outcome = &failed
	}
	if !op.outcome.CompareAndSwap(nil, outcome) {
		return false
	}
	op.tell()
	return true
}

// String shows the operation and its state.
func (op *Op) String() string {
	state := "open"
	if op.Finished() {
		state = "done"
		if err := op.Err(); err != nil {
			state = err.Error()
		}
	}
	return fmt.Sprintf("%s: %s", op.Kind(), state)
}

// Format writes String whatever the verb: none reads what others are changing.
func (op *Op) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(op.String())) }
