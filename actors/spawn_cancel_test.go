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
	"railyard/rma"
)

// census counts the actors of the kind "worker".
type census struct{ started, alive atomic.Int64 }

func (s *census) offer(c *actors.Config) {
	c.ShutdownWait = time.Nanosecond // a spawn would finish during the drain
	c.Kinds = map[string]*actor.Props{"worker": actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			s.started.Add(1)
			s.alive.Add(1)
		case *actor.Stopped:
			s.alive.Add(-1)
		}
	})}
}

// beforeReply is a time at which a request has arrived, and its reply has not.
const beforeReply = linkDelay * 3 / 2

func TestFailedSpawnLeavesNoActor(t *testing.T) {
	for name, how := range map[string]struct {
		timeout      time.Duration
		during, then func(t *testing.T, c *actorstest.Cluster)
	}{
		"context ends": {timeout: beforeReply},
		"own shutdown": {timeout: time.Hour, during: func(t *testing.T, c *actorstest.Cluster) { require.NoError(t, c.Stop(0)) }},
		"session ends": {timeout: time.Hour, during: func(_ *testing.T, c *actorstest.Cluster) {
			c.Partition(1)
			time.AfterFunc(shortOutage+time.Second, c.Heal)
		}},
		"context ends, then the session": {timeout: time.Second, during: func(_ *testing.T, c *actorstest.Cluster) {
			c.Partition(1)
			time.AfterFunc(shortOutage+time.Second, c.Heal)
		}},
		"peer is back an hour later": {timeout: time.Second, during: func(_ *testing.T, c *actorstest.Cluster) { c.Partition(1) },
			then: func(t *testing.T, c *actorstest.Cluster) {
				time.Sleep(time.Hour)
				c.Heal()
				_, err := c.Node(1).Connect(t.Context(), c.Node(0).Address())
				require.NoError(t, err)
			}},
	} {
		for _, actorName := range []string{"", "named"} {
			t.Run(name+" "+actorName, func(t *testing.T) {
				var workers census
				onCluster(t, 2, workers.offer, func(t *testing.T, c *actorstest.Cluster) {
					result := make(chan error)
					go func() {
						_, err := c.Node(0).SpawnNamed(within(t, how.timeout), c.Address(1, 0), actorName, "worker")
						result <- err
					}()
					if time.Sleep(beforeReply); how.during != nil {
						how.during(t, c)
					}
					require.ErrorIs(t, <-result, rma.ErrOutcomeUnknown)
					if how.then != nil {
						how.then(t, c)
					}
					time.Sleep(time.Minute)
					require.EqualValues(t, 1, workers.started.Load())
					require.Zero(t, workers.alive.Load())
				})
			})
		}
	}
}

func TestCancelOfASpawnSparesTheActorOfALaterCall(t *testing.T) {
	for name, caller := range map[string]int{"a retry": 0, "another node": 1} {
		t.Run(name, func(t *testing.T) {
			var workers census
			onCluster(t, 2, workers.offer, func(t *testing.T, c *actorstest.Cluster) {
				_, err := c.Node(0).SpawnNamed(within(t, beforeReply), c.Address(1, 0), "one", "worker")
				require.ErrorIs(t, err, context.DeadlineExceeded)
				pid, err := c.Node(caller).SpawnNamed(t.Context(), c.Address(1, 0), "one", "worker")
				if caller == 0 {
					require.NoError(t, err)
				} else {
					require.ErrorIs(t, err, actors.ErrNameTaken, "the cancel is still in flight")
				}
				require.NotNil(t, pid)
				time.Sleep(time.Minute)
				require.EqualValues(t, 1, workers.alive.Load())
			})
		})
	}
}

func TestSpawnWithoutCreditEndsWithItsContextAndStartsNothing(t *testing.T) {
	var workers census
	onCluster(t, 2, workers.offer, func(t *testing.T, c *actorstest.Cluster) {
		a, gate := c.Node(0), make(chan struct{})
		for size := 16 << 10; size >= 0; { // each stuck actor takes a share of what is left
			slow, sent := serving(c.Node(1), func(actor.Context, []byte) { <-gate }), 0
			for ; a.Send(within(t, time.Second), slow, make([]byte, size)) == nil; sent++ {
			}
			if sent == 0 {
				size = (size+1)/2 - 1
			}
		}
		began := time.Now()
		_, err := a.Spawn(within(t, 200*time.Millisecond), c.Address(1, 0), "worker")
		took := time.Since(began)
		close(gate)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.Equal(t, 200*time.Millisecond, took)
		time.Sleep(time.Minute)
		require.Zero(t, workers.started.Load())
	})
}
