package actors_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail"
)

// blackHoles is a transport on which dials to addresses that begin with "dead" get no answer. It counts those in progress.
type blackHoles struct {
	rail.Kind
	mu        sync.Mutex
	now, peak int
}

func (k *blackHoles) add(n int) (peak int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.now += n
	k.peak = max(k.peak, k.now)
	return k.peak
}

func (k *blackHoles) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	if !strings.HasPrefix(remote, "dead") {
		return k.Kind.Dial(ctx, local, remote)
	}
	k.add(1)
	defer k.add(-1)
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestDeadPeersDelayNeitherAConnectionNorARedial(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const dead = 1500
	bubble.Test(t, func(t *testing.T) {
		network := new(blackHoles)
		c := actorstest.New(t, 3, actorstest.Configure(func(i int, c *actors.Config) {
			if i == 0 {
				network.Kind, c.Transports = c.Transports[0], []rail.Kind{network}
			}
		}))
		a := c.Node(0)
		roundTrip := func(to int) time.Duration {
			began := time.Now()
			require.NoError(t, a.System.Root.RequestFuture(serving(c.Node(to), respond), []byte{1}, time.Minute).Wait())
			return time.Since(began)
		}
		roundTrip(1)
		undelivered := causes(a)
		for i := range dead {
			a.System.Root.Send(actor.NewPID(fmt.Sprint("dead", i, ":7400"), "x"), []byte{1})
		}
		time.Sleep(2500 * time.Millisecond)
		require.Less(t, roundTrip(2), 100*time.Millisecond, "a new peer")

		c.Cut(1, 0)
		c.Cut(1, 1)
		c.Heal()
		require.Less(t, roundTrip(1), 200*time.Millisecond, "a peer whose connections were all reset")

		require.NoError(t, c.Stop(2))
		found := make(chan error)
		go func() {
			_, err := a.Connect(t.Context(), c.Address(2, 0))
			found <- err
		}()
		time.Sleep(5 * time.Second)
		restarted := time.Now()
		c.Restart(2)
		require.NoError(t, <-found)
		require.Less(t, time.Since(restarted), 1100*time.Millisecond, "a peer that has refused connections for a while")

		for range dead {
			require.Error(t, <-undelivered)
		}
		require.LessOrEqual(t, network.add(0), 640)
	})
}
