package tracing

import (
	"context"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Tracing injects and extracts trace context. It is safe for concurrent use.
type Tracing struct {
	propagator propagation.TextMapPropagator
}

// New returns a Tracing that uses the propagator. Nil selects W3C trace context and baggage.
func New(p propagation.TextMapPropagator) Tracing {
	if p == nil {
		p = propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{})
	}
	return Tracing{p}
}

// Inject writes the trace of ctx into the headers of a message that is not sent yet.
func (t Tracing) Inject(ctx context.Context, envelope *actor.MessageEnvelope) {
	t.propagator.Inject(ctx, outgoing{envelope})
}

// Extract returns parent with the trace context from a message's headers.
func (t Tracing) Extract(parent context.Context, header actor.ReadonlyMessageHeader) context.Context {
	if header == nil || header.Length() == 0 {
		return parent
	}
	return t.propagator.Extract(parent, incoming{header})
}

// Context returns a context with the span of the current message. Call it inside Receive.
func (t Tracing) Context(ctx interface {
	MessageHeader() actor.ReadonlyMessageHeader
}) context.Context {
	return t.Extract(context.Background(), ctx.MessageHeader())
}

// From returns sender middleware, typically for a root context, that attaches the trace of ctx to each message.
func (t Tracing) From(ctx context.Context) actor.SenderMiddleware {
	return func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, target *actor.PID, envelope *actor.MessageEnvelope) {
			t.Inject(ctx, envelope)
			next(c, target, envelope)
		}
	}
}

// Sender returns middleware that passes the current message's trace on to the messages that an actor sends, unless they have their
// own.
func (t Tracing) Sender() actor.SenderMiddleware {
	return func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, target *actor.PID, envelope *actor.MessageEnvelope) {
			if header := c.MessageHeader(); header != nil {
				for _, name := range t.propagator.Fields() {
					if value := header.Get(name); value != "" && envelope.GetHeader(name) == "" {
						envelope.SetHeader(name, value)
					}
				}
			}
			next(c, target, envelope)
		}
	}
}

// Receiver returns middleware that processes each traced message in a span named after its type. That span replaces the sender's
// in the headers.
func (t Tracing) Receiver(tracer trace.Tracer) actor.ReceiverMiddleware {
	return func(next actor.ReceiverFunc) actor.ReceiverFunc {
		return func(c actor.ReceiverContext, envelope *actor.MessageEnvelope) {
			parent := t.propagator.Extract(context.Background(), outgoing{envelope})
			if !trace.SpanContextFromContext(parent).IsValid() {
				next(c, envelope)
				return
			}
			ctx, span := tracer.Start(parent, fmt.Sprintf("%T", envelope.Message), trace.WithSpanKind(trace.SpanKindConsumer))
			defer span.End() // which records a panic, and lets it go on
			// The map may be somebody else's as well: a local sender's, or that of a message to many.
			own := &actor.MessageEnvelope{Header: copied(envelope), Message: envelope.Message, Sender: envelope.Sender}
			t.Inject(ctx, own)
			next(c, own)
		}
	}
}

func copied(envelope *actor.MessageEnvelope) map[string]string {
	header := make(map[string]string, envelope.Header.Length()+1)
	for _, k := range envelope.Header.Keys() {
		header[k] = envelope.Header.Get(k)
	}
	return header
}

// outgoing is the headers of a message that is not sent yet, or of one that has just come.
type outgoing struct{ envelope *actor.MessageEnvelope }

var _ propagation.TextMapCarrier = outgoing{}

func (o outgoing) Get(key string) string { return o.envelope.GetHeader(key) }

func (o outgoing) Set(key, value string) { o.envelope.SetHeader(key, value) }

func (o outgoing) Keys() []string { return o.envelope.Header.Keys() }

// incoming is the headers of a message that is being processed.
type incoming struct{ actor.ReadonlyMessageHeader }

var _ propagation.TextMapCarrier = incoming{}

// Set does nothing: nobody writes headers of a message that has come.
func (incoming) Set(string, string) {}
