package tracing

import (
	"context"
	"errors"
	"fmt"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"railyard/actors"
	"railyard/rma"
)

// Operations returns a value for actors.Config.Tracer. It makes a client span for each call, put and get whose context has a span, and
// passes that on to the called or notified actor.
//
// A span is named "put", "get", or "call" with the request's type. It has the attributes railyard.node, and railyard.actor or
// railyard.bytes. That of a failed operation has the error, and railyard.outcome: "unknown", "answered" for an actor's error,
// "overloaded" for actors.ErrOverloaded, or "failed".
func (t Tracing) Operations(tracer trace.Tracer) actors.Tracer {
	return func(ctx context.Context, op actors.Operation) (map[string]string, func(error)) {
		if !trace.SpanContextFromContext(ctx).IsValid() {
			return nil, nil
		}
		name, detail := op.Kind, attribute.Int("railyard.bytes", op.Bytes)
		if op.Kind == "call" {
			name, detail = fmt.Sprintf("call %T", op.Message), attribute.String("railyard.actor", op.Actor)
		}
		ctx, span := tracer.Start(ctx, name, trace.WithSpanKind(trace.SpanKindClient),
			trace.WithAttributes(attribute.String("railyard.node", op.Node), detail))
		headers := propagation.MapCarrier{}
		t.propagator.Inject(ctx, headers)
		return headers, func(err error) {
			if err != nil {
				span.SetStatus(codes.Error, err.Error())
				span.SetAttributes(attribute.String("railyard.outcome", outcome(err)))
			}
			span.End()
		}
	}
}

func outcome(err error) string {
	var answered *actors.ReplyError
	switch {
	case errors.Is(err, rma.ErrOutcomeUnknown):
		return "unknown"
	case errors.As(err, &answered):
		return "answered"
	case errors.Is(err, actors.ErrOverloaded):
		return "overloaded"
	}
	return "failed"
}
