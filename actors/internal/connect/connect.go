// Package connect lets a caller that has other targets to try bound a call's wait for a connection, without bounding the call.
package connect

import (
	"context"
	"time"
)

type limitKey struct{}

// WithLimit returns a context whose calls wait for a connection no longer than limit.
func WithLimit(ctx context.Context, limit time.Duration) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// Context returns the context in which a call connects.
func Context(ctx context.Context) (context.Context, context.CancelFunc) {
	if limit, ok := ctx.Value(limitKey{}).(time.Duration); ok {
		return context.WithTimeout(ctx, limit)
	}
	return ctx, func() {}
}
