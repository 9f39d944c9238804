package hostapi

import (
	"context"

	"railyard/wire"
)

// Retry says for how long a caller of Connect tries to find a node.
type Retry uint8

const (
	// UntilOutageLimit is the default.
	UntilOutageLimit Retry = iota
	// UntilRefused also ends when all the node's addresses refuse connections.
	UntilRefused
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

type processKey struct{}

// ForProcess returns a context whose connections are meant for one process. Once that has said goodbye, an attempt that fails is the last.
func ForProcess(ctx context.Context, process wire.NodeID) context.Context {
	return context.WithValue(ctx, processKey{}, process)
}

// IsFor reports whether ForProcess has named the process.
func IsFor(ctx context.Context, process wire.NodeID) bool {
	wanted, ok := ctx.Value(processKey{}).(wire.NodeID)
	return ok && wanted == process
}
