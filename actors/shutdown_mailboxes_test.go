package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
)

// stopWithBacklog gives an actor of node 1 a backlog of 3 s, and returns the result of that node's Shutdown.
func stopWithBacklog(t *testing.T, c *actorstest.Cluster, handle func(actor.Context)) error {
	_, err := c.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().([]byte); ok {
			time.Sleep(10 * time.Millisecond)
			handle(ctx)
		}
	}), "worker")
	require.NoError(t, err)
	for range 300 {
		require.NoError(t, c.Node(0).Send(t.Context(), c.Node(1).PID("worker"), []byte{1}))
	}
	time.Sleep(50 * time.Millisecond)
	return c.Node(1).Shutdown(within(t, 25*time.Second))
}

func TestShutdownFinishesOrReportsTheAwaitsOfTheLastMessages(t *testing.T) {
	for each, finishes := range map[time.Duration]bool{500 * time.Millisecond: true, time.Minute: false} {
		onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
			var begun, stored atomic.Int64
			err := stopWithBacklog(t, c, func(ctx actor.Context) {
				takes := 500 * time.Millisecond
				if begun.Add(1) == 300 {
					takes = each
				}
				actors.Await(ctx, func(context.Context) (bool, error) {
					time.Sleep(takes)
					return true, nil
				}, func(bool, error) { stored.Add(1) })
			})
			if finishes {
				require.NoError(t, err)
				require.EqualValues(t, 300, stored.Load())
			} else {
				require.ErrorContains(t, err, "have not finished: 1")
			}
			time.Sleep(time.Minute)
		})
	}
}

func TestShutdownReportsWhatARelayCouldNotSendOn(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		sink := serving(c.Node(0), func(actor.Context, []byte) {})
		err := stopWithBacklog(t, c, func(ctx actor.Context) { ctx.Send(actor.NewPID(sink.Address, sink.Id), []byte{2}) })
		require.ErrorContains(t, err, "lost during the shutdown")
	})
}

func TestShutdownDoesNotWaitForTheNextAwaitOfALoop(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		root := c.Node(1).System.Root
		loop := root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if period, ok := ctx.Message().(time.Duration); ok {
				actors.Await(ctx, func(context.Context) (bool, error) {
					time.Sleep(period)
					return true, nil
				}, func(bool, error) { ctx.Send(ctx.Self(), time.Minute) })
			}
		}))
		root.Send(loop, time.Second)
		time.Sleep(time.Millisecond)
		require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 2*time.Second)
		root.Stop(loop)
		time.Sleep(time.Minute)
	})
}
