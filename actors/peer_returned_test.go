package actors_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

// restartWithSink restarts a node with an actor "sink", and returns its count of messages.
func restartWithSink(t *testing.T, c *actorstest.Cluster, node int) *atomic.Int64 {
	got := new(atomic.Int64)
	serveAs(t, c.Restart(node), "sink", func(actor.Context, []byte) { got.Add(1) })
	return got
}

func TestTimeInWhichTheNodeDidNotLookProvesNothing(t *testing.T) {
	for name, depart := range departures {
		for _, pause := range []time.Duration{20 * time.Second, 10 * time.Minute} {
			if name != "stopped" && pause < time.Minute { // the session lasts, and keeps looking
				continue
			}
			t.Run(fmt.Sprint(name, " ", pause), func(t *testing.T) {
				onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
					depart(c)
					time.Sleep(pause)
					c.Kill(1)
					c.Heal()
					go sendBlocks(c.Node(0), c.Node(1).PID("sink"))
					time.Sleep(25 * time.Second)
					got := restartWithSink(t, c, 1)
					time.Sleep(3 * time.Second)
					require.EqualValues(t, manyBlocks, got.Load())
				})
			})
		}
	}
}

func TestBurstReachesASilentHostThatHasJustReturned(t *testing.T) {
	for offset := time.Duration(0); offset < 2*time.Second; offset += 330 * time.Millisecond {
		onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
			c.Partition(1)
			c.Kill(1)
			for range 200 {
				c.Node(0).System.Root.Send(c.Node(1).PID("monitor"), []byte{1})
				time.Sleep(500 * time.Millisecond)
			}
			time.Sleep(offset)
			c.Heal()
			got := restartWithSink(t, c, 1)
			sendBlocks(c.Node(0), c.Node(1).PID("sink"))
			time.Sleep(3 * time.Second)
			require.EqualValues(t, manyBlocks, got.Load(), "after %s", offset)
		})
	}
}

func TestAnotherPeersFullBacklogDoesNotUseUpTheNewAttempt(t *testing.T) {
	onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		root := c.Node(0).System.Root
		c.Partition(0)
		c.Kill(1)
		for range 150 {
			root.Send(c.Node(1).PID("monitor"), []byte{1})
			root.Send(c.Node(2).PID("monitor"), []byte{1})
			time.Sleep(500 * time.Millisecond)
		}
		root.Send(c.Node(2).PID("monitor"), make([]byte, 600<<10)) // it would fit neither backlog
		time.Sleep(3 * time.Second)
		c.Heal()
		got := restartWithSink(t, c, 1)
		sendBlocks(c.Node(0), c.Node(1).PID("sink"))
		time.Sleep(3 * time.Second)
		require.EqualValues(t, manyBlocks, got.Load())
	})
}

func TestBroadcastWaitsForItsSilentSubscribersAllAtOnce(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const subscribers = 8
	onCluster(t, 1+subscribers, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		c.Partition(0)
		publish := func(d time.Duration) (blocked time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				began := time.Now()
				for i := range subscribers {
					c.Node(0).System.Root.Send(c.Node(1+i).PID("viewer"), make([]byte, blockSize))
				}
				blocked += time.Since(began)
			}
			return blocked
		}
		publish(45 * time.Second)
		// Each backlog fills twice, so one wait after the other would take 4 s. Sessions that end apart can fill theirs apart too.
		require.LessOrEqual(t, publish(time.Minute), 3*time.Second)
	})
}
