package grain_test

import (
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

func TestEveryMemberRefusesAnIdentityThatCannotBeSent(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // protoactor's clusters in one process share a random source that has no lock
	bubble.Test(t, func(t *testing.T) {
		var started atomic.Int64
		kind := cluster.NewKind("cart", actor.PropsFromFunc(func(c actor.Context) {
			switch m := c.Message().(type) {
			case *cluster.ClusterInit:
				started.Add(1)
			case []byte:
				c.Respond(m)
			}
		}))
		nodes := actorstest.New(t, 2)
		var members [2]*cluster.Cluster
		for i := range members {
			var err error
			members[i], err = membership.Join(nodes.Node(i).Node, "shop", membership.Config{Seeds: discovery.Static(nodes.Address(0, 0)), Quorum: 2},
				cluster.WithKinds(kind), cluster.WithRequestTimeout(math.MaxInt64))
			require.NoError(t, err)
		}
		time.Sleep(2 * time.Second)
		for i, c := range members {
			began := time.Now()
			for identity, want := range map[string]error{
				strings.Repeat("x", 991): rma.ErrTooLarge, strings.Repeat("x", 1<<20): rma.ErrTooLarge, "\xff": rma.ErrMalformed,
			} {
				_, errAsk := grain.Ask[[]byte](t.Context(), nodes.Node(i).Node, c, identity, "cart", []byte("request"))
				_, errRequest := c.Request(identity, "cart", []byte("request"))
				_, errFuture := c.RequestFuture(identity, "cart", []byte("request"))
				for _, err := range []error{errAsk, errRequest, errFuture} {
					require.ErrorIs(t, err, want)
					require.Less(t, len(err.Error()), 1200)
				}
				require.Nil(t, c.Get(identity, "cart"))
			}
			require.Zero(t, time.Since(began))

			_, err := grain.Ask[[]byte](t.Context(), nodes.Node(i).Node, c, strings.Repeat("x", 990), "cart", []byte("request"))
			require.NoError(t, err)
		}
		require.EqualValues(t, 1, started.Load())
	})
}
