package tracing_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/tracing"
	"railyard/rail"
)

// A caller on one node and an actor on another are in one trace.
func Example() {
	provider := sdk.NewTracerProvider() // with an exporter, in a program
	tracer, t := provider.Tracer("shop"), tracing.New(nil)

	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}))
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*wrapperspb.StringValue); ok {
			c.Respond(wrapperspb.String(trace.SpanContextFromContext(t.Context(c)).TraceID().String()))
		}
	}, actor.WithReceiverMiddleware(t.Receiver(tracer))), "till")
	if err != nil {
		fmt.Println(err)
		return
	}
	far, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("of both nodes")})
	if err != nil {
		fmt.Println(err)
		return
	}

	other := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}))
	near, err := actors.Start(other, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: []byte("of both nodes")})
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx, span := tracer.Start(context.Background(), "checkout")
	root := other.Root.Copy().WithSenderMiddleware(t.From(ctx))
	answer, err := root.RequestFuture(actor.NewPID(far.Address(), "till"), wrapperspb.String("pay"), 20*time.Second).Result()
	span.End()
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("one trace:", answer.(*wrapperspb.StringValue).GetValue() == span.SpanContext().TraceID().String())

	ctx, done := context.WithTimeout(context.Background(), 20*time.Second)
	defer done()
	fmt.Println(near.Shutdown(ctx), far.Shutdown(ctx))
	// Output:
	// one trace: true
	// <nil> <nil>
}
