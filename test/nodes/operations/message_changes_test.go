package operations

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// The rows of "Change a message type" in docs/operations/upgrades.md. Each node registers its own version under the name "order".
func TestMessageTypesChangeDuringADeployment(t *testing.T) {
	type (
		order    struct{ Count int }
		extended struct{ Count, Cents int }
		renamed  struct {
			Amount int `json:"Count"`
		}
		retyped struct{ Count string }
	)
	for name, test := range map[string]struct {
		sent, arrived any // without a type for the latter, the receiver lacks the name
		refusal       error
	}{
		"an unknown field is dropped":   {sent: extended{3, 5}, arrived: order{3}},
		"a missing field is zero":       {sent: order{3}, arrived: extended{3, 0}},
		"a tag keeps the old name":      {sent: renamed{3}, arrived: order{3}},
		"a tag reads the old name":      {sent: order{3}, arrived: renamed{3}},
		"another field type is refused": {sent: retyped{"three"}, arrived: order{}, refusal: actors.ErrBadPayload},
		"an unknown message is refused": {sent: order{3}, refusal: actors.ErrUnknownType},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Configure(func(node int, cfg *actors.Config) {
					if version := []any{test.sent, test.arrived}[node]; version != nil {
						cfg.JSONTypes = map[string]any{"order": version}
					}
				}))
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				requests := make(chan any, 1)
				ask := func(from, to int, request, reply any) (any, error) {
					pid := c.Node(to).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
						if c.Sender() != nil {
							requests <- c.Message()
							c.Respond(reply)
						}
					}))
					return c.Node(from).Ask(ctx, c.Node(to).PID(pid.Id), request)
				}

				_, err := ask(0, 1, test.sent, []byte("done"))
				require.ErrorIs(t, err, test.refusal)
				if test.refusal == nil {
					assert.Equal(t, test.arrived, <-requests)
				}
				require.Empty(t, requests, "a refused request has run")
				assert.NotErrorIs(t, err, rma.ErrOutcomeUnknown)

				reply, err := ask(1, 0, []byte("fetch"), test.sent)
				assert.Equal(t, test.refusal != nil, errors.Is(err, rma.ErrOutcomeUnknown), err)
				if test.refusal == nil {
					assert.Equal(t, test.arrived, reply)
				}
			})
		})
	}
}
