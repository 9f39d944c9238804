package cause

import "errors"

// These classify a failed handshake, so that the CLI can name the flag that would mend it.
var (
	// ErrSecret means that the secrets may differ. A node does not tell an unauthenticated dialer why it hangs up.
	ErrSecret = errors.New("check that both nodes have the same secret")
	// ErrNeedsTLS means that the peer has refused a connection because it was not encrypted.
	ErrNeedsTLS = errors.New("the peer requires TLS")
)

// ErrOpen marks the refusal to start a node that any host could join, so that the CLI can name its own flags.
var ErrOpen = errors.New("the node has no credentials")

// ErrUnreached marks a search for a peer that a shutdown has ended, which does not match rma.ErrNoRoute.
var ErrUnreached = errors.New("the peer was never reached")

// These are the errors of the same names in package rma, for the packages below it.
var (
	ErrOutcomeUnknown = errors.New("outcome unknown")
	ErrWindowFull     = errors.New("flow-control window is full")
)
