package hostapi

import (
	"context"

	"railyard/internal/outbound"
	"railyard/wire"
)

// Retry says for how long a caller of Connect tries to find a node.
type Retry uint8

const (
	// UntilOutageLimit is the default.
	UntilOutageLimit Retry = iota
	// UntilRefused also ends when all the node's addresses refuse connections.
	UntilRefused
	// Once ends with the first attempt that fails.
	Once
)

type retryKey struct{}

// WithRetry returns a context whose connections are tried as r says.
func WithRetry(ctx context.Context, r Retry) context.Context {
	return context.WithValue(ctx, retryKey{}, r)
}

// RetryOf returns what WithRetry has set.
func RetryOf(ctx context.Context) Retry {
	r, _ := ctx.Value(retryKey{}).(Retry)
	return r
}

// SaidGoodbye reports whether the last session with the node at address has ended with a goodbye from that process.
//
// manager must be an *endpoint.Manager. Package endpoint sets SaidGoodbye, as it does [Of].
var SaidGoodbye func(manager outbound.Owner, address string, process wire.NodeID) bool
