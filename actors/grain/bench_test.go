package grain_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/rail"
)

// BenchmarkAsk calls a running grain on another node, over loopback.
func BenchmarkAsk(b *testing.B) {
	for lookup := range lookups {
		b.Run(lookup, func(b *testing.B) {
			provider := roster{}
			var node *actors.Node
			var c *cluster.Cluster
			for range 2 {
				system := actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
				n, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
				require.NoError(b, err)
				node = n
				c = newLocators(&actorstest.Node{Node: n, System: system}, provider, lookup)
				c.StartMember()
				b.Cleanup(func() { require.NoError(b, n.Shutdown(context.Background())) })
				defer c.Shutdown(false)
			}
			identity := "0"
			for i := 1; c.Get(identity, "locator").GetAddress() == node.Address(); i++ {
				identity = fmt.Sprint(i)
			}
			for b.Loop() {
				if _, err := grain.Ask[[]byte](b.Context(), node, c, identity, "locator", []byte{1}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
