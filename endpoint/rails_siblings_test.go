package endpoint

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// ecmp gives each connection a route of its own.
type ecmp struct {
	rail.Kind
	network *railtest.Network
	dials   atomic.Int32
}

const routeRate = 2 << 20

func (k *ecmp) route(dial int32) railtest.Wire {
	return k.network.Wire(fmt.Sprint("route", dial), "b0")
}

func (k *ecmp) Dial(ctx context.Context, _, remote string) (rail.Conn, error) {
	dial := k.dials.Add(1)
	k.route(dial).Slow(bothWays, routeRate)
	return k.Kind.Dial(ctx, fmt.Sprint("route", dial, ":1"), remote)
}

func TestSlowSiblingIsRedialed(t *testing.T) {
	for name, start := range map[string]func(*Endpoint, rma.Key, uint64, []byte, ...rma.Option) *rma.Op{
		"seen by the opener": (*Endpoint).StartPut, "seen by the acceptor": (*Endpoint).StartGet,
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				g := newGround(t, railtest.KindPipe, 1)
				routes := &ecmp{Kind: g.network.Kind(), network: g.network}
				g.kinds[railtest.KindPipe], g.near[0].Connections = routes, 2
				quiet := func(c *Config) { c.Links, c.Health = noLinks, patientHealth }
				b, a := launch(t, g, g.far, quiet), launch(t, g, g.near, quiet)
				e, data := connectTo(t, a, b.Address()), make([]byte, 8*routeRate)
				key := b.register(t, len(data), rma.RemoteRead|rma.RemoteWrite).Key()
				transfer := func() time.Duration {
					began := time.Now()
					require.NoError(t, start(e, key, 0, data).Wait(t.Context()))
					return time.Since(began)
				}
				both := func(kind rail.EventKind) []rail.Event { return append(a.events.of(kind), b.events.of(kind)...) }

				healthy := transfer()
				require.Empty(t, both(rail.RailRedialed))
				routes.route(routes.dials.Load()).Slow(bothWays, routeRate/8)
				require.Greater(t, transfer(), healthy*5/4)
				require.InEpsilon(t, healthy, transfer(), 0.1)
				require.Len(t, both(rail.RailRedialed), 1)
				require.Empty(t, both(rail.RailDown))
			})
		})
	}
}
