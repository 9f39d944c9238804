package actors_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/rma"
)

// visitedError counts how often errors.Is reaches it.
type visitedError struct{ visits atomic.Int64 }

func (*visitedError) Error() string { return "no such key" }

func (e *visitedError) Is(error) bool {
	e.visits.Add(1)
	return false
}

func TestErrorsIsVisitsTheCauseOfNestedCallsOnce(t *testing.T) {
	for name, wrap := range map[string]func(error) error{
		"as it is": func(err error) error { return err },
		"wrapped":  func(err error) error { return fmt.Errorf("shard: %w", err) },
		"unknown":  rma.Unknown,
	} {
		t.Run(name, func(t *testing.T) {
			onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
				n, missing := c.Node(0), new(visitedError)
				first := serving(n, func(ctx actor.Context, _ []byte) { ctx.Respond(missing) })
				for range 12 {
					next := first
					first = serving(n, func(ctx actor.Context, key []byte) { ctx.Respond(wrap(errorOf(n.Ask(t.Context(), next, key)))) })
				}
				err := errorOf(n.Ask(t.Context(), first, []byte{0}))
				require.ErrorIs(t, err, missing)
				missing.visits.Store(0)
				require.NotErrorIs(t, err, context.DeadlineExceeded)
				require.EqualValues(t, 1, missing.visits.Load())
			})
		})
	}
}
