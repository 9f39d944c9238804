package actors_test

import (
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

func TestAnOfferLastsUntilItsReleaseOrItsActorsEnd(t *testing.T) {
	for _, end := range []string{"release", "stop", "panic"} {
		for _, data := range []string{"", "some bytes"} {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2)
				var release func() error
				owner := c.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
					switch c.Message() {
					case "offer":
						ref, releaseIt, err := actors.Offer(c, []byte(data))
						release = releaseIt
						assert.NoError(t, err)
						c.Respond(ref)
					case "release":
						assert.NoError(t, release())
					case "stop":
						c.Stop(c.Self())
					case "panic":
						panic("as asked")
					}
				}))
				ref, err := actors.Ask[rma.Ref](t.Context(), c.Node(1).Node, owner, "offer")
				require.NoError(t, err)
				got := make([]byte, ref.Len())
				for node := range 2 {
					require.NoError(t, c.Node(node).Get(t.Context(), ref, 0, got))
					require.Equal(t, data, string(got))
					require.Error(t, c.Node(node).Put(t.Context(), ref, 0, got))
				}

				c.Node(1).System.Root.Send(owner, end)
				synctest.Wait()
				require.ErrorIs(t, c.Node(0).Get(t.Context(), ref, 0, got), rma.ErrRevoked, end)
				require.Zero(t, c.Node(1).Snapshot().Regions.Live)
				require.NoError(t, release())
			})
		}
	}
}

func TestAnOfferNeedsANode(t *testing.T) {
	system, failed := actors.NewSystem(), make(chan error, 1)
	defer system.Shutdown()
	system.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*actor.Started); ok {
			_, _, err := actors.Offer(c, nil)
			failed <- err
			c.Stop(c.Self())
		}
	}))
	require.ErrorIs(t, <-failed, actors.ErrNoTarget)
}
