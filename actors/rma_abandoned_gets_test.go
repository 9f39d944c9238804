package actors_test

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// The links need over a second for what is abandoned.
func TestAbandonedGetsDoNotDelayLaterOnes(t *testing.T) {
	const size, piece = 32 << 20, 32 << 10
	into := make([]byte, size)
	for name, abandon := range map[string]func(*testing.T, context.Context, *actor.RootContext, *endpoint.Endpoint, rma.Key){
		"one": func(t *testing.T, ctx context.Context, _ *actor.RootContext, peer *endpoint.Endpoint, key rma.Key) {
			require.ErrorIs(t, peer.Get(ctx, key, 0, into), rma.ErrCanceled)
		},
		"many": func(t *testing.T, ctx context.Context, _ *actor.RootContext, peer *endpoint.Endpoint, key rma.Key) {
			var gets []*rma.Op
			for at := 0; at < size; at += piece {
				gets = append(gets, peer.StartGet(key, uint64(at), into[at:][:piece]))
			}
			<-ctx.Done()
			for _, get := range gets {
				require.NoError(t, get.Cancel(t.Context()))
			}
		},
		"vectored": func(t *testing.T, ctx context.Context, _ *actor.RootContext, peer *endpoint.Endpoint, key rma.Key) {
			var pieces []rma.Piece
			for at := 0; at < size; at += piece {
				pieces = append(pieces, rma.Piece{Offset: uint64(at), Data: into[at:][:piece/2]})
			}
			require.ErrorIs(t, peer.GetV(ctx, key, pieces), rma.ErrCanceled)
		},
		"by message": func(_ *testing.T, ctx context.Context, root *actor.RootContext, peer *endpoint.Endpoint, key rma.Key) {
			requester := root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
			root.RequestWithCustomSender(peer.PID(), &rma.Get{ID: 1, Key: key, Dst: into}, requester)
			<-ctx.Done()
			root.RequestWithCustomSender(peer.PID(), &rma.Cancel{ID: 1}, requester)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Links(200*time.Microsecond, 100e6/8))
				region, err := c.Node(0).Register(make([]byte, size), rma.RemoteRead)
				require.NoError(t, err)
				peer, err := c.Node(1).Connect(t.Context(), c.Address(0, 0))
				require.NoError(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				defer cancel()
				abandon(t, ctx, c.Node(1).System.Root, peer, region.Key())
				deadline, _ := ctx.Deadline()
				require.Zero(t, time.Since(deadline), "canceling does not wait for the owner")
				for _, n := range []int{piece / 2, 3 * piece} {
					require.NoError(t, peer.Get(t.Context(), region.Key(), 0, make([]byte, n)))
				}
				require.Less(t, time.Since(deadline), 150*time.Millisecond)
			})
		})
	}
}
