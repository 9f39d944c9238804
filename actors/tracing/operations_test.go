package tracing_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/tracing"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// describe lists the spans as "parent > name", with their attributes after the node's.
func describe(t *testing.T, spans tracetest.SpanStubs, node string) (lines []string) {
	names := map[any]string{}
	for _, s := range spans {
		names[s.SpanContext.SpanID()] = s.Name
	}
	for _, s := range spans {
		line := names[s.Parent.SpanID()] + " > " + s.Name
		for i, a := range s.Attributes {
			if i == 0 {
				require.Equal(t, node, a.Value.AsString())
			} else {
				line += fmt.Sprint(" ", a.Value.AsInterface())
			}
		}
		require.Equal(t, len(s.Attributes) == 3, s.Status.Code == codes.Error, line)
		lines = append(lines, line)
	}
	return lines
}

func answerAsTold(ctx actor.Context) {
	switch m, _ := ctx.Message().([]byte); string(m) {
	case "echo":
		ctx.Respond(m)
	case "fail":
		ctx.Respond(errors.New("as requested"))
	}
}

func TestCallsPutsAndGetsHaveSpans(t *testing.T) {
	for target, where := range []string{"local", "remote"} {
		t.Run(where, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { traceOperations(t, target) }) })
	}
}

func traceOperations(t *testing.T, target int) {
	spans, tr := tracetest.NewInMemoryExporter(), tracing.New(nil)
	tracer := sdk.NewTracerProvider(sdk.WithSyncer(spans)).Tracer("test")
	c := actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) { c.Tracer = tr.Operations(tracer) }))
	a, b := c.Node(0), c.Node(target)
	_, err := b.System.Root.SpawnNamed(actor.PropsFromFunc(answerAsTold, actor.WithReceiverMiddleware(tr.Receiver(tracer))), "x")
	require.NoError(t, err)
	region, err := b.Register(make([]byte, 8), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	to, ref := b.PID("x"), b.Ref(region)
	self := a.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))

	operate := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := a.Ask(ctx, to, []byte("echo"))
		require.NoError(t, err)
		_, err = a.Ask(ctx, to, []byte("fail"))
		require.Error(t, err)
		require.NoError(t, a.Put(ctx, ref, 0, make([]byte, 8), rma.Notify(to, []byte("done"))))
		require.NoError(t, a.GetV(ctx, ref, []rma.Piece{{Data: make([]byte, 2)}, {Offset: 4, Data: make([]byte, 3)}}))
		require.Error(t, a.Get(ctx, ref, 0, make([]byte, 9)))
		require.Error(t, a.AskAsync(ctx, to, nil, self, nil))
		require.NoError(t, a.AskAsync(ctx, to, []byte("stay silent"), self, nil))
		time.Sleep(2 * time.Second)
	}
	operate(t.Context())
	require.Empty(t, spans.GetSpans(), "without a trace")
	ctx, root := tracer.Start(t.Context(), "root")
	operate(ctx)
	root.End()
	require.ElementsMatch(t, []string{" > root",
		"root > call []uint8 x", "root > call []uint8 x answered", "root > call []uint8 x unknown", "root > call <nil> x failed",
		"call []uint8 > []uint8", "call []uint8 > []uint8", "call []uint8 > []uint8",
		"root > put 8", "put > []uint8", "root > get 5", "root > get 9 failed",
	}, describe(t, spans.GetSpans(), b.Address()))
}

func TestASpanShowsARefusal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		spans := tracetest.NewInMemoryExporter()
		tracer := sdk.NewTracerProvider(sdk.WithSyncer(spans)).Tracer("test")
		c := actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) { c.Tracer = tracing.New(nil).Operations(tracer) }))
		slow := func(ctx actor.Context) {
			if d, ok := ctx.Message().(time.Duration); ok {
				time.Sleep(d)
			}
		}
		busy, err := c.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(slow, actors.ShedAfter(time.Millisecond)), "x")
		require.NoError(t, err)
		c.Node(1).System.Root.Send(busy, time.Second)
		ctx, root := tracer.Start(t.Context(), "root")
		_, err = c.Node(0).Ask(ctx, c.Node(1).PID("x"), []byte("late"))
		require.ErrorIs(t, err, actors.ErrOverloaded)
		root.End()
		require.Equal(t, []string{"root > call []uint8 x overloaded", " > root"}, describe(t, spans.GetSpans(), c.Node(1).Address()))
	})
}
