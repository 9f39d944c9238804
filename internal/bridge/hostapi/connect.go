package hostapi

import (
	"context"
	"fmt"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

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

// InSession is the context of a send that must not wait in its route's waitlist; see outbound.Message.NeedsSession. It has an effect only
// if a pointer to it is passed to Route.Send itself.
type InSession struct{ context.Context }

// Need is what a caller needs of a peer. Each includes those before it.
type Need uint8

const (
	// NeedsProcess is met unless the peer has exited.
	NeedsProcess Need = iota
	// NeedsMemory is met until the peer's last call.
	NeedsMemory
	// NeedsApplication is met once the peer has finished starting.
	NeedsApplication
)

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
