package actors_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// departures are the ways in which node 1 can go.
var departures = map[string]func(*actorstest.Cluster){
	"stopped": func(c *actorstest.Cluster) { _ = c.Stop(1) },
	"killed":  func(c *actorstest.Cluster) { c.Kill(1) },
	"silent":  func(c *actorstest.Cluster) { c.Partition(1) },
}

// serveAs spawns a named actor.
func serveAs(t *testing.T, n *actorstest.Node, name string, f func(actor.Context, []byte)) {
	t.Helper()
	require.NoError(t, errorOf(n.System.Root.SpawnNamed(actor.PropsFromFunc(onBytes(f)), name)))
}

func TestPeerThatHasGoneHoldsASenderOnce(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, depart := range departures {
		for rail := range 2 {
			t.Run(fmt.Sprint(name, "/address ", rail), func(t *testing.T) {
				onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
					sender, to := c.Node(0), actor.NewPID(c.Address(1, rail), "viewer")
					depart(c)
					require.InDelta(t, actors.DefaultOutageLimit, sendBlocks(sender, to), float64(3*time.Second))
					var blocked time.Duration
					for range 140 {
						blocked += sendBlocks(sender, to)
						time.Sleep(500 * time.Millisecond)
					}
					const retryPause = 16 * time.Millisecond // a backlog can fill just as one search has ended, and the next waits this long
					attempt := retryPause + 8*linkDelay
					if name == "silent" {
						attempt = 250 * time.Millisecond
					}
					require.LessOrEqual(t, blocked, 3*attempt, "one new attempt for each of three backlogs")
					lost := causes(sender)
					sendBlocks(sender, to)
					requireNotRun(t, <-lost, rma.ErrNoRoute)
					require.ErrorIs(t, sendWithin(time.Second, sender, to, blockSize), context.DeadlineExceeded)
					began := time.Now()
					require.Error(t, sender.Shutdown(t.Context()))
					require.Less(t, time.Since(began), 5*time.Second)
				})
			})
		}
	}
}

func TestBurstReachesAPeerThatHasReturnedUnnoticed(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		require.NoError(t, c.Stop(1))
		time.Sleep(5 * time.Minute)
		to, got := counting(t, c.Restart(1), 0)
		sendBlocks(c.Node(0), to)
		time.Sleep(time.Second)
		require.EqualValues(t, manyBlocks, got.Load())
		require.NoError(t, c.Stop(1))
		require.InDelta(t, actors.DefaultOutageLimit, sendBlocks(c.Node(0), to), float64(time.Second), "it is waited for again")
	})
}

func TestBurstReachesAPeerThatHasReturnedBetweenTwoAttempts(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		require.NoError(t, c.Stop(1))
		for range 100 {
			c.Node(0).System.Root.Send(c.Node(1).PID("monitor"), []byte{1})
			time.Sleep(time.Second)
		}
		to, got := counting(t, c.Restart(1), 0)
		sendBlocks(c.Node(0), to)
		time.Sleep(time.Second)
		require.EqualValues(t, manyBlocks, got.Load())
	})
}

func TestRepliesWaitOnlyForACallerThatMayLive(t *testing.T) {
	for name, want := range map[string]time.Duration{"stopped": 0, "killed": time.Second, "silent": actors.DefaultOutageLimit} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				gate, served := make(chan struct{}), 0
				tiles := serving(c.Node(0), func(ctx actor.Context, _ []byte) {
					<-gate
					served++
					ctx.Respond(distinct(blockSize, 0, served))
				})
				for range manyBlocks {
					c.Node(1).System.Root.RequestFuture(copyOf(tiles), []byte{1}, time.Minute)
				}
				time.Sleep(time.Second)
				departures[name](c)
				time.Sleep(time.Second)
				close(gate)
				began := time.Now()
				require.NoError(t, errorOf(c.Node(2).Ask(t.Context(), tiles, []byte{1})))
				require.InDelta(t, want, time.Since(began), float64(min(want+200*time.Millisecond, time.Second)))
				if name != "silent" {
					require.NoError(t, errorOf(c.Restart(1).Ask(within(t, 2*time.Second), tiles, []byte{1})), "the next process is served")
				}
			})
		})
	}
}

func TestShutdownMakesOneAttemptForARemovedMember(t *testing.T) {
	onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		c.Partition(1)
		removal(c)()
		time.Sleep(2 * time.Second)
		c.Node(0).System.Root.Send(c.Node(1).PID("monitor"), []byte{1})
		began := time.Now()
		require.Error(t, c.Node(0).Shutdown(t.Context()))
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

func TestStoppedPeerCausesAWarningOnlyIfItStaysAway(t *testing.T) {
	logs, change := logged(defaultOutage)
	onCluster(t, 2, change, func(t *testing.T, c *actorstest.Cluster) {
		require.NoError(t, c.Stop(1))
		require.Error(t, errorOf(c.Node(0).Connect(within(t, 20*time.Second), c.Address(1, 0))))
		require.Empty(t, logs.All())
		require.Error(t, errorOf(c.Node(0).Connect(t.Context(), c.Address(1, 0))))
		synctest.Wait()
		require.Equal(t, 1, logs.FilterMessage("cannot connect to peer").Len())
	})
}

// The first search that connects ends the absence, while the others still pause after a refusal.
func TestConcurrentSearchesStayQuietAcrossARestart(t *testing.T) {
	logs, change := logged(defaultOutage)
	onCluster(t, 2, change, func(t *testing.T, c *actorstest.Cluster) {
		require.NoError(t, c.Stop(1))
		results := make(chan error, 40)
		for range cap(results) {
			go func() { results <- errorOf(c.Node(0).Connect(t.Context(), c.Address(1, 0))) }()
			time.Sleep(50 * time.Millisecond)
		}
		c.Restart(1)
		for range cap(results) {
			require.NoError(t, <-results)
		}
		require.Empty(t, logs.All())
	})
}

func TestPeerThatHasHeldUpASenderIsFollowed(t *testing.T) {
	for name, depart := range departures {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				sender, to := c.Node(0), c.Node(1).PID("viewer")
				depart(c)
				require.InDelta(t, actors.DefaultOutageLimit, sendBlocks(sender, to), float64(3*time.Second))
				time.Sleep(50 * time.Minute)
				require.Less(t, sendBlocks(sender, to), 300*time.Millisecond)
				time.Sleep(65 * time.Minute)
				require.InDelta(t, actors.DefaultOutageLimit, sendBlocks(sender, to), float64(3*time.Second), "it was forgotten")
			})
		})
	}
}
