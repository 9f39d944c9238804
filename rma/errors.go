package rma

import (
	"errors"
	"fmt"

	"railyard/internal/base/cause"
	"railyard/wire"
)

// Errors of operations and sends. They are usually wrapped, often in an [OpError], so test for them with errors.Is.
var (
	// ErrRevoked means that the region was revoked. Bytes written before that remain.
	ErrRevoked = errors.New("the memory was released, sealed or revoked, or has expired; ask for a new reference")
	// ErrBounds means that the offset and length exceed the region.
	ErrBounds = errors.New("offset and length exceed the region")
	// ErrRights means that the key does not permit the operation.
	ErrRights = errors.New("access not permitted (puts need RemoteWrite, gets RemoteRead)")
	// ErrUnknownRegion means that the key matches no region: it is another node's, from before a restart, or was revoked long ago.
	ErrUnknownRegion = errors.New("unknown region (the key is stale or belongs to another node)")
	// ErrCanceled means that the operation was canceled. It may be partly written, but no further byte will be.
	ErrCanceled = errors.New("canceled")
	// ErrOutcomeUnknown means that an operation, message, request or spawn has left this node, and that the peer has not confirmed it.
	// It may have taken effect. The local buffer is free, but a put may still land until the target revokes the region or a new
	// session begins. It comes with its cause.
	ErrOutcomeUnknown = cause.ErrOutcomeUnknown
	// ErrPeerRestarted means that the peer is a new process, and its old keys are invalid.
	ErrPeerRestarted = errors.New("the peer has restarted")
	// ErrEndpointDown means that the session has ended. Connect again for a new endpoint.
	ErrEndpointDown = errors.New("the session has ended")
	// ErrNoRoute means that no rail to the peer could be established.
	ErrNoRoute = errors.New("the peer is unreachable")
	// ErrTooLarge means that a message, name, header or operation exceeds its size limit.
	ErrTooLarge = errors.New("size limit exceeded")
	// ErrWindowFull means that a send timed out waiting for flow-control credit, or that Config.MaxOpen operations are in flight.
	ErrWindowFull = cause.ErrWindowFull
	// ErrShutdown means that the node is shutting down.
	ErrShutdown = errors.New("this node is shutting down")
	// ErrMalformed means that a key or request is invalid, or that a put failed its checksum on two connections, as it does if its
	// source is modified in flight.
	ErrMalformed = errors.New("malformed or corrupted data")
	// ErrLimit means that a resource limit, such as Config.MaxPeers, was reached.
	ErrLimit = errors.New("limit reached")
	// ErrUnsupported means that the peer cannot serve such a request, as when a group's kind has no store.
	ErrUnsupported = errors.New("not supported by the peer")
	// ErrInternal means that the peer hit an internal error while applying the operation.
	ErrInternal = errors.New("internal error on peer (see the peer's log)")
)

// ErrAccess is wrapped by a transport when the peer's HCA rejects a remote key. The session then requests the key again.
var ErrAccess = errors.New("remote access error (revoked region or stale remote key)")

// Errors of registering a region.
var (
	// ErrEmptyRegion means that the buffer is empty.
	ErrEmptyRegion = errors.New("cannot register an empty buffer")
	// ErrNoRights means that the rights are zero or unknown.
	ErrNoRights = errors.New("invalid rights (use RemoteWrite, RemoteRead or both)")
	// ErrTooManyRegions means that Config.MaxRegions is reached.
	ErrTooManyRegions = errors.New("too many regions (revoke some, or raise Config.MaxRegions)")
	// ErrEntropy means that the random source for the key failed.
	ErrEntropy = errors.New("cannot read random bytes for a key")
)

// codes pairs each code that travels with its error.
var codes = [...]struct {
	code wire.Code
	err  error
}{
	{wire.CodeRevoked, ErrRevoked},
	{wire.CodeBounds, ErrBounds},
	{wire.CodeRights, ErrRights},
	{wire.CodeUnknownRegion, ErrUnknownRegion},
	{wire.CodeCanceled, ErrCanceled},
	{wire.CodeTooLarge, ErrTooLarge},
	{wire.CodeMalformed, ErrMalformed},
	{wire.CodeLimit, ErrLimit},
	{wire.CodeInternal, ErrInternal},
	{wire.CodeFault, ErrFault},
}

// CodeError returns the error for a wire code, or nil for OK. The error for an unknown code wraps [ErrInternal].
func CodeError(c wire.Code) error {
	if c == wire.CodeOK {
		return nil
	}
	for _, known := range codes {
		if known.code == c {
			return known.err
		}
	}
	return cause.Reword(ErrInternal, "unknown error code %d from the peer",
		uint8(c))
}

// OpError is the error of a failed operation.
type OpError struct {
	// Op is "put", "get" or "flush".
	Op string
	// ID is the operation's number in its session; 0 when it got none.
	ID wire.OpID
	// Err is the cause. It is never nil.
	Err error
	// Peer is the address of the other node. It is empty if the error did not come from an endpoint.
	Peer string
}

// Error names the operation, its peer and the cause.
func (e *OpError) Error() string { return cause.During(cause.Transfer(e.Op, e.Peer), e.Err).Error() }

// Unwrap returns the cause.
func (e *OpError) Unwrap() error { return e.Err }

// Unknown returns an error that wraps both [ErrOutcomeUnknown] and err.
func Unknown(err error) error {
	if err == nil {
		return ErrOutcomeUnknown
	}
	if errors.Is(err, ErrOutcomeUnknown) {
		return err
	}
	return cause.WithOutcome(err, ErrOutcomeUnknown)
}

// boundsError returns the error for a piece that does not fit the key's region.
func boundsError(pieces []Piece, i int, key Key) error {
	err := cause.Reword(ErrBounds, "%v exceed the reference's %d", pieces[i], key.length)
	if len(pieces) == 1 {
		return err
	}
	return fmt.Errorf("piece %d: %w", i, err)
}
