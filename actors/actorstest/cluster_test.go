package actorstest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
	"railyard/supervision"
)

func ping(c *actorstest.Cluster, from, to int) error {
	return c.Node(from).System.Root.RequestFuture(c.Node(to).PID("echo"), []byte("ping"), 20*time.Second).Wait()
}

func TestExample(t *testing.T) { bubble.Test(t, requestSurvivesPartition) }

func TestRealTime(t *testing.T) {
	require.NoError(t, ping(actorstest.New(t, 2, actorstest.Setup(spawnEcho)), 0, 1))
}

func TestCutPartitionAndHeal(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 3, actorstest.Setup(spawnEcho), actorstest.Rails(3), actorstest.Links(5*time.Millisecond, 0))
		for rail := range 3 {
			require.NoError(t, ping(c, 0, 1), "%d rails are cut", rail)
			c.Cut(1, rail)
		}
		require.Error(t, ping(c, 0, 1))
		c.Heal()
		require.NoError(t, ping(c, 0, 1))
		began := time.Now()
		require.NoError(t, ping(c, 0, 1))
		require.GreaterOrEqual(t, time.Since(began), 10*time.Millisecond, "Heal keeps the delay")

		c.Partition(1, 2)
		require.NoError(t, ping(c, 1, 2))
		require.Error(t, ping(c, 0, 1))
		require.Error(t, ping(c, 2, 0))
		require.Panics(t, func() { c.Cut(1, 3) })
	})
}

func TestStopKillAndRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Setup(spawnEcho))
		ends := func(how func()) (time.Duration, error) {
			require.NoError(t, ping(c, 0, 1))
			e, err := c.Node(0).Connect(t.Context(), c.Address(1, 1))
			require.NoError(t, err)
			began := time.Now()
			how()
			<-e.Done()
			return time.Since(began), e.Err()
		}
		_, err := ends(func() { c.Restart(1) })
		require.ErrorIs(t, err, rma.ErrPeerRestarted)
		_, err = ends(func() { require.NoError(t, c.Stop(1)) })
		require.ErrorIs(t, err, supervision.ErrGoodbye)
		c.Restart(1)
		took, _ := ends(func() { c.Kill(1) })
		require.GreaterOrEqual(t, took, actors.DefaultOutageLimit)
	})
}

func TestSeparatedNodesReachTheOthers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 3, actorstest.Setup(spawnEcho))
		c.Separate(1, 2)
		require.NoError(t, ping(c, 0, 1))
		require.NoError(t, ping(c, 2, 0))
		require.Error(t, ping(c, 1, 2))
	})
}

func TestPeersShareALimitedNIC(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const size = 1 << 20
		c := actorstest.New(t, 3, actorstest.Rails(1))
		c.Limit(0, size, size/2)
		region, err := c.Node(0).Register(make([]byte, 2*size), rma.RemoteRead|rma.RemoteWrite)
		require.NoError(t, err)
		seconds := func(transfer func(*actors.Node, context.Context, rma.Ref, uint64, []byte, ...rma.Option) error) float64 {
			began, results := time.Now(), make(chan error)
			for i := range 2 {
				go func() {
					results <- transfer(c.Node(i+1).Node, t.Context(), c.Node(0).Ref(region), uint64(i*size), make([]byte, size))
				}()
			}
			require.NoError(t, errors.Join(<-results, <-results))
			return time.Since(began).Seconds()
		}
		require.InDelta(t, 2, seconds((*actors.Node).Get), 0.2)
		require.InDelta(t, 4, seconds((*actors.Node).Put), 0.4)
	})
}
