package endpoint

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/railtest"
)

// dialLimiter is a transport that allows only a limited number of outgoing dials, like a firewall that blocks one direction.
type dialLimiter struct {
	rail.Kind
	left atomic.Int64
}

func (k *dialLimiter) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	if k.left.Add(-1) < 0 {
		return nil, errors.New("nothing gets out")
	}
	return k.Kind.Dial(ctx, local, remote)
}

// Two nodes open a session at the same time, but only one of them can dial. That node's session wins, whichever it is.
func TestSimultaneousOpenSucceedsIfOnlyOneNodeCanDial(t *testing.T) {
	for _, c := range []struct {
		name      string
		near, far int64 // how many dials succeed from each node
	}{
		{name: "the higher address", near: 1, far: 1 << 40},
		{name: "the lower address", near: 1 << 40, far: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				g := newGround(t, railtest.KindPipe, 2)
				start := func(bindings []rail.Binding, calls int64) *peer {
					return launch(t, g, bindings, func(cfg *Config) {
						cfg.Links = noLinks
						kinds := make(map[string]rail.Kind)
						for name, kind := range cfg.Kinds {
							k := &dialLimiter{Kind: kind}
							k.left.Store(calls)
							kinds[name] = k
						}
						cfg.Kinds = kinds
					})
				}
				a, b := start(g.near, c.near), start(g.far, c.far)
				require.Less(t, a.Address(), b.Address())
				require.NoError(t, a.Route(b.Address()).TrySend(numberedMessage(0)))
				require.NoError(t, b.Route(a.Address()).TrySend(numberedMessage(0)))
				pass(3 * time.Second)
				require.EqualValues(t, 1, a.arrived("t"))
				require.EqualValues(t, 1, b.arrived("t"))
			})
		})
	}
}
