package actors_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
)

// workFor is work that takes a while, unless its context ends.
func workFor(d time.Duration) func(context.Context) (any, error) {
	return func(ctx context.Context) (any, error) {
		select {
		case <-time.After(d):
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// The actor was not spawned for a peer, and its work needs the network.
func TestShutdownFinishesTheAwaitsOfANamedActor(t *testing.T) {
	onCluster(t, 2, func(c *actors.Config) { c.OutageLimit = time.Minute }, func(t *testing.T, c *actorstest.Cluster) {
		var written atomic.Int32
		database := serving(c.Node(0), after(time.Second))
		writer := serving(c.Node(1), func(c actor.Context, record []byte) {
			actors.Await(c, func(ctx context.Context) (any, error) { return actors.NodeOf(c).Ask(ctx, database, record) },
				func(_ any, err error) {
					assert.NoError(t, err)
					written.Add(1)
				})
		})
		for range 10 { // together they take longer than ShutdownWait
			require.NoError(t, c.Node(0).Send(t.Context(), writer, marked))
		}
		time.Sleep(100 * time.Millisecond)
		require.NoError(t, c.Node(1).Shutdown(t.Context()))
		require.EqualValues(t, 10, written.Load())
	})
}

func TestShutdownBesideAwaitsThatNeverEnd(t *testing.T) {
	const stall = 2 * time.Second
	var chain func(c actor.Context)
	chain = func(c actor.Context) { actors.Await(c, workFor(100*time.Millisecond), func(any, error) { chain(c) }) }
	hang := func(c actor.Context) { actors.Await(c, workFor(time.Hour), func(any, error) {}) }
	for name, tc := range map[string]struct {
		started, message func(actor.Context)
		takes            time.Duration
		warnings         int
	}{
		"a chain from Started":   {started: chain},
		"a chain from a message": {message: chain, takes: stall, warnings: 1},
		"a long poll":            {message: hang, takes: stall, warnings: 1},
		"a long poll ahead of the pill": {takes: time.Second + stall, warnings: 1, message: func(c actor.Context) {
			time.Sleep(time.Second)
			hang(c)
		}},
		"a loop of messages": {message: func(c actor.Context) {
			actors.Await(c, workFor(50*time.Millisecond), func(any, error) { c.Send(c.Self(), marked) })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var stopped atomic.Bool
			kinds := map[string]*actor.Props{"looper": actor.PropsFromFunc(func(c actor.Context) {
				switch c.Message().(type) {
				case *actor.Started:
					if tc.started != nil {
						tc.started(c)
					}
				case []byte:
					if tc.message != nil {
						tc.message(c)
					}
				case *actor.Stopped:
					stopped.Store(true)
				}
			})}
			core, logs := observer.New(zap.WarnLevel)
			configure := func(c *actors.Config) {
				c.Kinds, c.ShutdownWait, c.OutageLimit, c.Logger = kinds, stall, time.Minute, zap.New(core)
			}
			onCluster(t, 2, configure, func(t *testing.T, c *actorstest.Cluster) {
				pid, err := c.Node(0).Spawn(t.Context(), c.Node(1).Address(), "looper")
				require.NoError(t, err)
				require.NoError(t, c.Node(0).Send(t.Context(), pid, marked))
				time.Sleep(10 * time.Millisecond)
				began := time.Now()
				require.NoError(t, c.Node(1).Shutdown(within(t, time.Minute)))
				require.InDelta(t, tc.takes.Seconds(), time.Since(began).Seconds(), 0.2)
				require.True(t, stopped.Load())
				require.Equal(t, tc.warnings, logs.FilterMessageSnippet("open Awaits").Len())
			})
		})
	}
}

func TestShutdownInAnAwaitDoesNotWaitForItself(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, result, began := c.Node(0), make(chan error), time.Now()
		n.System.Root.Send(serving(n, func(c actor.Context, _ []byte) {
			actors.Await(c, func(ctx context.Context) (any, error) { return nil, n.Shutdown(ctx) }, func(_ any, err error) { result <- err })
		}), marked)
		require.NoError(t, <-result)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

func TestPoisonCancelsOpenAwaits(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, ended := c.Node(0), make(chan error)
		pid := serving(n, func(c actor.Context, _ []byte) {
			actors.Await(c, func(ctx context.Context) (any, error) {
				_, err := workFor(time.Second)(ctx)
				ended <- err
				return nil, err
			}, func(any, error) { t.Error("the continuation has run") })
		})
		n.System.Root.Send(pid, marked)
		require.NoError(t, n.System.Root.PoisonFuture(pid).Wait())
		require.ErrorIs(t, <-ended, context.Canceled)
	})
}
