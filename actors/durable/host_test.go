package durable_test

import (
	"context"
	"encoding/json/jsontext"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/actors/topic"
	"railyard/actors/tracing"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

type (
	note struct {
		durable.For[string, string]
		Text string
	}
	unhandled   struct{ durable.For[string, string] }
	ping[S any] struct {
		durable.For[S, S] `durable:"Ping"`
		State             S
	}
)

func notes() *durable.Kind[string] {
	k := durable.Define[string]("notes")
	k.Handle(func(t *durable.Turn[string], m note) (string, error) {
		t.State += m.Text
		return t.State, nil
	})
	return k
}

// echo is a kind that returns its earlier state.
func echo[S any]() *durable.Kind[S] {
	k := durable.Define[S]("echo")
	k.Handle(func(t *durable.Turn[S], m ping[S]) (earlier S, _ error) {
		earlier, t.State = t.State, m.State
		return earlier, nil
	})
	return k
}

func start(t *testing.T, members int, host func(node int) durable.Host, opts ...actorstest.Option) *actorstest.Cluster {
	return actorstest.NewGrains(t, actorstest.Grains{Members: members, Join: func(n *actorstest.Node, cfg membership.Config) error {
		_, err := host(n.Index).Join(n.Node, "test", cfg)
		return err
	}}, opts...)
}

func alone(t *testing.T, kinds durable.Kinds, opts ...actorstest.Option) *actors.Node {
	return start(t, 1, func(int) durable.Host { return durable.Host{Store: durable.Memory(), Kinds: kinds} }, opts...).Node(0).Node
}

type (
	inner    struct{ Name string }
	oneWay   struct{ N int }
	readOnly int
	money    struct {
		Cents    int
		Currency string
	}
	shadowed struct {
		inner
		Name string
	}
	stamped struct {
		time.Time
		Name string
	}
)

func (oneWay) MarshalText() ([]byte, error)  { return nil, nil }
func (*readOnly) UnmarshalText([]byte) error { return nil }
func (m money) IsZero() bool                 { return m.Cents == 0 }

func TestMistakesFailTheStart(t *testing.T) {
	twice := notes()
	twice.Handle(func(*durable.Turn[string], note) (string, error) { return "", nil })
	for want, kinds := range map[string]durable.Kinds{
		"must list":                   nil,
		"has no handler":              {durable.Define[int]("idle")},
		"its name must have":          {durable.Define[int]("a/b")},
		"two kinds have the name":     {notes(), notes()},
		"two handlers have the name":  {twice},
		".hidden (it is not exported": {echo[struct{ Shown, hidden int }]()},
		"its type is interface {}":    {echo[map[string]any]()},
		"its type is func()":          {echo[[]func()]()},
		"its keys are neither":        {echo[map[inner]int]()},
		"none to unmarshal":           {echo[oneWay]()},
		"none to marshal":             {echo[readOnly]()},
		"[key] (it has a method":      {echo[map[oneWay]int]()},
		".Sum (its method IsZero":     {echo[struct{ Sum money }]()},
		".Tip (its method IsZero":     {echo[struct{ Tip *money }]()},
		"another field has its name":  {echo[shadowed]()},
		"it embeds a type with":       {echo[stamped]()},
	} {
		_, err := durable.Host{Store: durable.Memory(), Kinds: kinds}.Join(nil, "test", membership.Config{})
		require.ErrorIs(t, err, durable.ErrConfig, want)
		require.ErrorContains(t, err, want)
	}
}

func TestOrdinaryValuesAreKept(t *testing.T) {
	type state struct {
		inner
		At     time.Time
		Until  *time.Time
		For    time.Duration
		Large  uint64
		Exact  *big.Int
		Zero   *int
		Bytes  []byte
		Nested map[int][]inner
		Cache  func() `json:"-"`
	}
	bubble.Test(t, func(t *testing.T) {
		k := echo[state]()
		n := alone(t, durable.Kinds{k})
		at := time.Unix(5, 6).UTC()
		want := state{inner{"<\x00ü>"}, at, &at, time.Hour, 1<<64 - 1, big.NewInt(7), new(0), []byte{255}, map[int][]inner{1: {{}}}, nil}
		for _, earlier := range []state{{}, want} {
			got, err := k.Ask(t.Context(), n, "a", ping[state]{State: want})
			require.NoError(t, err)
			require.Equal(t, earlier, got)
		}
	})
}

func TestCallsThatCannotWorkFailAtOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := notes()
		n := alone(t, durable.Kinds{k})
		outside := actorstest.New(t, 1).Node(0).Node
		began := time.Now()
		_, err := k.Ask(t.Context(), n, "a", unhandled{})
		require.ErrorIs(t, err, durable.ErrNoHandler)
		_, err = k.Ask(t.Context(), outside, "a", note{})
		require.ErrorContains(t, err, "in no cluster")
		require.Zero(t, time.Since(began))
	})
}

func TestAMemberWithAnotherStoreIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k, store := notes(), durable.Memory()
		c := actorstest.New(t, 2)
		cfg := membership.Config{Seeds: discovery.Static(c.Address(0, 0)), Quorum: 1}
		_, err := durable.Host{Store: store, Kinds: durable.Kinds{k}}.Join(c.Node(0).Node, "test", cfg)
		require.NoError(t, err)
		_, err = durable.Host{Store: durable.Memory(), Kinds: durable.Kinds{k}}.Join(c.Node(1).Node, "test", cfg)
		require.ErrorIs(t, err, durable.ErrConfig)
		require.ErrorContains(t, err, "give all the same PostgreSQL database")
		began := time.Now()
		text, err := k.Ask(t.Context(), c.Node(0).Node, "a", note{Text: "x"})
		require.NoError(t, err)
		require.Equal(t, "x", text)
		require.Less(t, time.Since(began), time.Second, "the refused member has left")
		require.NoError(t, c.Stop(1))
	})
}

func TestAHandlerHasTheCallersTrace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := durable.Define[string]("traces")
		k.View(func(ctx context.Context, _ string, _ note) (string, error) {
			return trace.SpanContextFromContext(ctx).TraceID().String(), nil
		})
		n := alone(t, durable.Kinds{k}, actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Tracer = tracing.New(nil).Operations(noop.NewTracerProvider().Tracer(""))
		}))
		span := trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}})
		id, err := k.Ask(trace.ContextWithSpanContext(t.Context(), span), n, "a", note{})
		require.NoError(t, err)
		require.Equal(t, span.TraceID().String(), id)
	})
}

func TestProtobufEventsArePublished(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		texts, k := topic.New[*wrapperspb.StringValue]("texts"), durable.Define[string]("notes")
		k.Publishes(texts)
		k.Handle(func(t *durable.Turn[string], m note) (string, error) {
			t.Publish(texts, "", wrapperspb.String(m.Text))
			return "", nil
		})
		n := alone(t, durable.Kinds{k})
		events, err := texts.Follow(t.Context(), n, "")
		require.NoError(t, err)
		_, err = k.Ask(t.Context(), n, "a", note{Text: "x"})
		require.NoError(t, err)
		for e, err := range events {
			require.NoError(t, err)
			require.Equal(t, "x", e.GetValue())
			return
		}
	})
}

type refusal struct{ reason string }

func (r *refusal) Error() string { return r.reason }

func TestAnErrorThatPanicsFailsOnlyItsTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := durable.Define[string]("notes")
		k.Handle(func(*durable.Turn[string], note) (string, error) { return "", (*refusal)(nil) })
		_, err := k.Ask(t.Context(), alone(t, durable.Kinds{k}), "a", note{})
		require.ErrorIs(t, err, durable.ErrPanic)
	})
}

func TestADeepValueFailsOnlyItsCall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := echo[jsontext.Value]()
		n := alone(t, durable.Kinds{k})
		ask := func(depth int) error {
			nested := jsontext.Value(strings.Repeat("[", depth) + strings.Repeat("]", depth))
			_, err := k.Ask(t.Context(), n, "a", ping[jsontext.Value]{State: nested})
			return err
		}
		require.NoError(t, ask(9989))
		require.ErrorIs(t, ask(9999), rma.ErrTooLarge)
		require.NoError(t, ask(9989))
	})
}

func TestABlockedGrainLeavesRoomForOthers(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	bubble.Test(t, func(t *testing.T) {
		k := durable.Define[string]("notes")
		k.Handle(func(t *durable.Turn[string], _ note) (string, error) {
			if t.Identity == "blocked" {
				<-t.Context().Done()
			}
			return "", t.Context().Err()
		})
		n, m := alone(t, durable.Kinds{k}), note{Text: strings.Repeat("x", 120<<10)}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		for range 560 {
			go func() { _, _ = k.Ask(ctx, n, "blocked", m) }()
			time.Sleep(time.Microsecond)
		}
		time.Sleep(time.Millisecond)
		soon, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := k.Ask(soon, n, "other", m)
		require.NoError(t, err)
	})
}
