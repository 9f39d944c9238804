package endpoint

import (
	"context"
	"fmt"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

// This file has what a caller's context says about how long, and for which process, it waits.

type failFastKey struct{}

// FailFast returns a context whose caller waits as presence.FailFast.
func FailFast(ctx context.Context) context.Context { return &FailFastContext{ctx} }

// FailFastContext is the result of FailFast, which another context can embed.
type FailFastContext struct{ context.Context }

// Value implements context.Context.
func (c *FailFastContext) Value(key any) any {
	if key == (failFastKey{}) {
		return true
	}
	return c.Context.Value(key)
}

// String describes the context and its parents, as those of package context do.
func (c *FailFastContext) String() string {
	return fmt.Sprint(context.WithValue(c.Context, failFastKey{}, true))
}

// WaiterOf returns the kind of waiter that a caller with this context is.
func WaiterOf(ctx context.Context) presence.Kind {
	if ctx.Value(failFastKey{}) != nil {
		return presence.FailFast
	}
	return presence.Call
}

type processKey struct{}

// ForProcess returns a context whose connections are meant for one process. Once that has said goodbye, an attempt that fails is the last.
func ForProcess(ctx context.Context, process wire.NodeID) context.Context {
	return context.WithValue(ctx, processKey{}, process)
}

// ProcessOf returns the process that ForProcess has named, or the zero ID.
func ProcessOf(ctx context.Context) wire.NodeID {
	process, _ := ctx.Value(processKey{}).(wire.NodeID)
	return process
}
