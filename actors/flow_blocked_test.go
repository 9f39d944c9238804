package actors_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

const (
	blockSize = 64 << 10
	// manyBlocks fill several windows.
	manyBlocks = 4 * smallWindow / blockSize
)

// sendBlocks makes manyBlocks plain sends, and returns how long that took.
func sendBlocks(from *actorstest.Node, to *actor.PID) time.Duration {
	began := time.Now()
	for i := range manyBlocks {
		from.System.Root.Send(to, distinct(blockSize, from.Index, i))
	}
	return time.Since(began)
}

func TestRelaysThatWaitForCreditLoseNothing(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, withContext := range []bool{false, true} {
		onNodes(t, 4, func(c *actors.Config) { c.MaxOverflow = 1 }, func(t *testing.T, c *actorstest.Cluster) {
			const parts = 8
			faster, stored := time.Now().Add(4*time.Minute), new(atomic.Int64)
			writer := serving(c.Node(3), func(actor.Context, []byte) {
				time.Sleep(min(10*time.Second, time.Until(faster)))
				stored.Add(1)
			})
			splitter := serving(c.Node(2), func(ctx actor.Context, b []byte) {
				for range parts {
					if withContext {
						_ = c.Node(2).Send(t.Context(), writer, b) // a failure shows in the count
					} else {
						ctx.Send(writer, b)
					}
				}
			})
			sendBlocks(c.Node(0), serving(c.Node(1), func(ctx actor.Context, b []byte) { ctx.Send(splitter, b) }))
			require.NoError(t, c.Node(0).Shutdown(t.Context()))
			time.Sleep(time.Minute)
			require.EqualValues(t, parts*manyBlocks, stored.Load())
		})
	}
}

func TestRelayThatWaitsForAnAbsentPeerIsNotStuck(t *testing.T) {
	onNodes(t, 3, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		lost, absent := causes(c.Node(0)), c.Node(2).PID("writer")
		c.Kill(2)
		took := sendBlocks(c.Node(0), serving(c.Node(1), func(ctx actor.Context, b []byte) { ctx.Send(absent, b) }))
		require.InDelta(t, time.Minute, took, float64(5*time.Second))
		require.Empty(t, lost)
	})
}

func TestBriefWaitsOfItsNodeDoNotHideAHungActor(t *testing.T) {
	onNodes(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
		full := serving(c.Node(2), stuck(t))
		fill(t, c.Node(1), full)
		go func() {
			for range 10 {
				time.Sleep(9 * time.Second)
				_ = sendWithin(2*time.Second, c.Node(1), full, blockSize) // it only waits
			}
		}()
		require.InDelta(t, 37*time.Second, sendBlocks(c.Node(0), serving(c.Node(1), stuck(t))), float64(3*time.Second))
	})
}

func TestCycleBeyondMaxOverflowEnds(t *testing.T) {
	onNodes(t, 2, func(c *actors.Config) { c.MaxOverflow = 1 }, func(t *testing.T, c *actorstest.Cluster) {
		worker, done := serving(c.Node(1), respond), make(chan struct{})
		c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, started := ctx.Message().(*actor.Started); started {
				for i := range manyBlocks {
					ctx.Request(worker, distinct(blockSize, 0, i))
				}
				close(done)
			}
		}))
		time.Sleep(2 * time.Minute)
		requireClosed(t, done)
	})
}

// The master has processed nothing for over 30 s by the time that its window is full.
func TestCycleThroughACallIsBrokenWheneverItCloses(t *testing.T) {
	defaults := func(c *actors.Config) { c.Window, c.MaxMessage = 0, 0 }
	onNodes(t, 2, defaults, func(t *testing.T, c *actorstest.Cluster) {
		const tasks = 60
		var worker *actor.PID
		var results atomic.Int64
		master := serving(c.Node(0), func(_ actor.Context, b []byte) {
			if len(b) > 1 {
				results.Add(1)
				return
			}
			for i := range tasks {
				_, _ = c.Node(0).Ask(t.Context(), worker, []byte{byte(i)}) // a failure shows in the count
			}
		})
		worker = serving(c.Node(1), func(ctx actor.Context, b []byte) {
			time.Sleep(2 * time.Second)
			ctx.Send(copyOf(master), distinct(1<<20, 1, int(b[0])))
			ctx.Respond(b)
		})
		c.Node(0).System.Root.Send(master, []byte{0})
		time.Sleep(4 * time.Minute)
		require.EqualValues(t, tasks, results.Load())
	})
}

// No node sees that the last actor waits for the first, and the one between them is never released.
func TestHiddenCycleBehindNodeSendIsBroken(t *testing.T) {
	onNodes(t, 4, nil, func(t *testing.T, c *actorstest.Cluster) {
		var processed atomic.Int64
		last, open := gated(t, c.Node(3), &processed)
		middle := serving(c.Node(2), func(_ actor.Context, b []byte) { _ = c.Node(2).Send(t.Context(), last, b) })
		first := serving(c.Node(1), func(actor.Context, []byte) {
			sendBlocks(c.Node(1), middle)
			open()
		})
		c.Node(0).System.Root.Send(first, []byte{1})
		time.Sleep(45 * time.Second)
		require.EqualValues(t, manyBlocks*blockSize, processed.Load())
	})
}

func requireClosed(t *testing.T, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	default:
		require.Fail(t, "the channel is still open")
	}
}
