package actorstest_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

// These are the times of docs/guides/peers.md#how-soon-you-learn.
func TestDocumentedDetectionTimes(t *testing.T) {
	stop := func(c *actorstest.Cluster) { _ = c.Stop(1) }
	kill := func(c *actorstest.Cluster) { c.Kill(1) }
	partition := func(c *actorstest.Cluster) { c.Partition(1) }
	restart := func(c *actorstest.Cluster) {
		c.Kill(1)
		time.Sleep(10 * time.Second)
		c.Restart(1)
	}
	for name, test := range map[string]struct {
		fault        func(*actorstest.Cluster)
		endOnRefusal bool
		least, most  float64 // seconds
	}{
		"shutdown":                {stop, false, 0, 0.1},
		"crash":                   {kill, false, 30, 30.5},
		"crash, EndOnRefusal":     {kill, true, 0, 1},
		"restart after 10 s":      {restart, false, 10, 15.5},
		"restart, EndOnRefusal":   {restart, true, 0, 1},
		"partition":               {partition, false, 30, 33},
		"partition, EndOnRefusal": {partition, true, 30, 33},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := actorstest.New(t, 2, actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.EndOnRefusal = test.endOnRefusal }))
				watched := c.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
				noticed := make(chan time.Time, 1)
				c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
					switch ctx.Message().(type) {
					case *actor.Started:
						ctx.Watch(c.Node(1).PID(watched.Id))
					case *actor.Terminated:
						noticed <- time.Now()
					}
				}))
				time.Sleep(5 * time.Second)

				began := time.Now()
				test.fault(c)
				took := (<-noticed).Sub(began).Seconds()
				require.GreaterOrEqual(t, took, test.least)
				require.LessOrEqual(t, took, test.most)
			})
		})
	}
}

func TestACallToAStoppedNodeWaitsFromItsOwnStart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2)
		_, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
		require.NoError(t, err)
		require.NoError(t, c.Stop(1))
		time.Sleep(20 * time.Second)

		began := time.Now()
		_, err = c.Node(0).Ask(t.Context(), c.Node(1).PID("any"), []byte("hello"))
		require.ErrorIs(t, err, rma.ErrNoRoute)
		require.WithinDuration(t, began.Add(actors.DefaultOutageLimit), time.Now(), time.Second)
	})
}
