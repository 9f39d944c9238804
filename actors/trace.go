package actors

import (
	"context"
	"maps"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/nodeapi"
	"railyard/rma"
)

// Tracer observes each call, and each put or get on a Ref; set it in [Config.Tracer]. Package tracing has one for OpenTelemetry.
//
// It runs in the caller's goroutine when the operation starts. The headers that it returns are added to the call's request or the put's
// notification. If end is not nil, it is called once with the operation's error.
type Tracer func(ctx context.Context, op Operation) (headers map[string]string, end func(error))

// Operation describes a call, put or get to a [Tracer].
type Operation struct {
	// Kind is "call", "put" or "get".
	Kind string
	// Node is the address of the actor or the memory. It is empty if the PID or Ref is invalid.
	Node string
	// Actor and Message are the target's id and the request of a call.
	Actor   string
	Message any
	// Bytes is the size of a put or get.
	Bytes int
}

// traceCall returns the request to send, and the function to call at the end, which may be nil.
func (n *Node) traceCall(ctx context.Context, to *actor.PID, message any) (any, func(error)) {
	if n.cfg.Tracer == nil || to.GetId() == nodeapi.TopicsID {
		return message, nil
	}
	op := Operation{Kind: "call", Node: to.GetAddress(), Actor: to.GetId(), Message: actor.UnwrapEnvelopeMessage(message)}
	headers, end := n.cfg.Tracer(ctx, op)
	return withHeaders(message, headers), end
}

// tracedTransfer is transfer under Config.Tracer.
func (n *Node) tracedTransfer(ctx context.Context, ref rma.Ref, t *refOp) error {
	if n.cfg.Tracer == nil {
		return n.transfer(ctx, ref, t)
	}
	target, _ := ref.Fields() // transfer reports an invalid Ref
	op := Operation{Kind: t.kind.String(), Node: target.Node}
	for _, p := range t.pieces {
		op.Bytes += len(p.Data)
	}
	headers, end := n.cfg.Tracer(ctx, op)
	if options := rma.Apply(t.opts); options.NotifyPID != nil && len(headers) > 0 {
		t.opts = append(t.opts[:len(t.opts):len(t.opts)], rma.Notify(options.NotifyPID, withHeaders(options.NotifyMessage, headers)))
	}
	err := n.transfer(ctx, ref, t)
	if end != nil {
		end(err)
	}
	return err
}

// withHeaders adds headers to a message without changing the caller's envelope.
func withHeaders(message any, headers map[string]string) any {
	if len(headers) == 0 {
		return message
	}
	before := actor.WrapEnvelope(message)
	after := &actor.MessageEnvelope{Header: before.Header.ToMap(), Message: before.Message, Sender: before.Sender}
	maps.Copy(after.Header, headers)
	return after
}
