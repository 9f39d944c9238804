package nodeapi

import (
	"context"
	"time"

	"railyard/endpoint"
)

// attempt is the context of a call whose caller has other targets to try.
type attempt struct {
	endpoint.FailFastContext
	connectLimit time.Duration
}

type attemptKey struct{}

// Attempt is actors.FailFast for calls that also wait no longer than connectLimit for a connection.
func Attempt(ctx context.Context, connectLimit time.Duration) context.Context {
	return &attempt{endpoint.FailFastContext{Context: ctx}, connectLimit}
}

// Value implements context.Context.
func (a *attempt) Value(key any) any {
	if key == (attemptKey{}) {
		return a
	}
	return a.FailFastContext.Value(key)
}

// Connecting returns the context in which a call connects.
func Connecting(ctx context.Context) (context.Context, context.CancelFunc) {
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok {
		return context.WithTimeout(ctx, a.connectLimit)
	}
	return ctx, func() {}
}
