package actors_test

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// stopBesideSilentPeer begins the shutdown of node 0, which has a message for node 1. The channel is closed at its end.
func stopBesideSilentPeer(c *actorstest.Cluster) <-chan struct{} {
	c.Partition(1)
	c.Node(0).System.Root.Send(c.Node(1).PID("screen"), []byte{1})
	time.Sleep(time.Second)
	stopped := make(chan struct{})
	go func() {
		_ = c.Stop(0) // it reports that message
		close(stopped)
	}()
	return stopped
}

// askTwice makes a call and a request with a future, and returns a function that waits for their errors.
func askTwice(t *testing.T, from *actorstest.Node, to *actor.PID) func() error {
	future, result := from.System.Root.RequestFuture(copyOf(to), []byte{1}, time.Minute), make(chan error, 1)
	go func() { result <- errorOf(from.Ask(t.Context(), to, []byte{1})) }()
	return func() error { return errors.Join(future.Wait(), <-result) }
}

func TestSilentPeerDelaysNoOtherGoodbye(t *testing.T) {
	for _, connected := range []bool{true, false} {
		logs, logging := logged(defaultOutage)
		bubble.Test(t, func(t *testing.T) {
			c := actorstest.New(t, 5, actorstest.Links(linkDelay, 0), actorstest.Configure(func(node int, cfg *actors.Config) {
				if node > 1 {
					logging(cfg)
				}
			}), actorstest.Setup(func(n *actorstest.Node) { serveAs(t, n, "hub", respond) }))
			hub := c.Node(0).PID("hub")
			if connected {
				dial(t, c.Node(1), c.Node(0))
			}
			terminated := watching(c.Node(2), copyOf(hub))
			stopped := stopBesideSilentPeer(c)
			time.Sleep(10 * linkDelay)
			requireClosed(t, terminated)
			told, newcomer := askTwice(t, c.Node(2), hub), askTwice(t, c.Node(3), hub)
			for _, hasty := range []int{2, 4} {
				ctx := within(t, time.Second)
				requireNotRun(t, errorOf(c.Node(hasty).Ask(actors.FailFast(ctx), hub, []byte{1})), rma.ErrEndpointDown)
				require.NoError(t, ctx.Err())
			}
			<-stopped
			time.Sleep(10 * time.Second) // more than OutageLimit after the goodbye
			c.Restart(0)
			require.NoError(t, told())
			require.NoError(t, newcomer())
			require.Empty(t, logs.All())
		})
	}
}

func TestClientsOutwaitARestartThatASilentPeerHasDelayed(t *testing.T) {
	onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		client, hub := c.Node(2), c.Node(0).PID("hub")
		lost, stopped, results := causes(client), stopBesideSilentPeer(c), make(chan error, 100)
		time.Sleep(time.Second)
		go sendBlocks(client, c.Node(0).PID("sink"))
		for range cap(results) {
			go func() { results <- errorOf(client.Connect(t.Context(), hub.Address)) }()
			time.Sleep(130 * time.Millisecond)
		}
		<-stopped
		time.Sleep(10 * time.Second)
		var got atomic.Int64
		serveAs(t, c.Restart(0), "sink", func(actor.Context, []byte) { got.Add(1) })
		for range cap(results) {
			require.NoError(t, <-results)
		}
		time.Sleep(2 * time.Second)
		require.Empty(t, lost)
		require.EqualValues(t, manyBlocks, got.Load())
	})
}

func TestNewcomerDuringTheDrainWaitsForTheNextProcess(t *testing.T) {
	onNodes(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
		serveAs(t, c.Node(0), "hub", after(2*time.Second))
		hub := c.Node(0).PID("hub")
		accepted, newcomer := askTwice(t, c.Node(1), hub), make(chan error, 1)
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, func() { newcomer <- askTwice(t, c.Node(2), hub)() })
		require.Less(t, shutdownTime(t.Context(), t, c.Node(0)), 4*time.Second)
		require.NoError(t, c.Stop(0))
		serveAs(t, c.Restart(0), "hub", respond)
		require.NoError(t, accepted())
		require.NoError(t, <-newcomer)
	})
}

func TestShutdownWaitsOnlyForTheEndOfAStreamThatWasWrittenAndClosed(t *testing.T) {
	closeWrite := func(c net.Conn) error { return c.(interface{ CloseWrite() error }).CloseWrite() }
	for name, k := range map[string]struct {
		size    int
		end     func(net.Conn) error
		pending bool
	}{
		"Close":      {100, net.Conn.Close, true},
		"CloseWrite": {1 << 20, closeWrite, true},
		"left open":  {100, func(net.Conn) error { return nil }, false},
		"unused":     {0, net.Conn.Close, false},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				const outage = 10 * time.Second
				read := make(chan error, 1)
				conn := dialServed(t, c, "upload", func(in net.Conn) { read <- errorOf(io.Copy(io.Discard, in)) })
				require.NoError(t, errorOf(conn.Write(make([]byte, k.size))))
				time.Sleep(time.Second)
				c.Partition(1)
				time.AfterFunc(outage, c.Heal)
				require.NoError(t, k.end(conn))
				require.Equal(t, k.pending, shutdownTime(t.Context(), t, c.Node(0)) >= outage)
				if err := <-read; k.pending {
					require.NoError(t, err)
				}
			})
		})
	}
}

func TestShutdownFinishesABegunGetWhileItsReaderResponds(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, k := range map[string]struct {
		trouble        func(*actorstest.Cluster)
		limit, longest time.Duration
		result         error
		complete       bool
	}{
		"healthy":       {func(*actorstest.Cluster) {}, time.Minute, 5 * time.Second, nil, true},
		"slow":          {func(c *actorstest.Cluster) { c.Limit(1, 1<<20, 1<<20) }, 2 * time.Minute, time.Minute, nil, true},
		"one rail cut":  {func(c *actorstest.Cluster) { c.Cut(0, 1) }, time.Minute, 10 * time.Second, nil, true},
		"silent reader": {func(c *actorstest.Cluster) { c.Partition(0) }, time.Minute, time.Second, nil, false},
		"short context": {func(*actorstest.Cluster) {}, time.Second / 2, time.Second, context.DeadlineExceeded, false},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				into := make([]byte, 48<<20)
				e, region := exposed(t, c, len(into))
				get := e.StartGet(region.Key(), 0, into)
				time.Sleep(10 * linkDelay)
				time.AfterFunc(10*linkDelay, func() { k.trouble(c) })
				began := time.Now()
				require.ErrorIs(t, c.Node(1).Shutdown(within(t, k.limit)), k.result)
				require.LessOrEqual(t, time.Since(began), k.longest)
				require.Equal(t, k.complete, get.Wait(t.Context()) == nil && !slices.Contains(into, 0))
			})
		})
	}
}

func TestCallsOutwaitAShutdownThatFinishesALongGet(t *testing.T) {
	onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
		dial(t, c.Node(2), c.Node(1))
		c.Limit(1, 200<<10, 200<<10)
		e, region := exposed(t, c, 8<<20)
		e.StartGet(region.Key(), 0, make([]byte, 8<<20))
		time.Sleep(time.Second)
		hub, result := c.Node(1).PID("hub"), make(chan error, 1)
		time.AfterFunc(3*time.Second, func() { result <- errorOf(c.Node(2).Ask(t.Context(), hub, []byte{1})) })
		require.Greater(t, shutdownTime(t.Context(), t, c.Node(1)), 3*shortOutage)
		require.NoError(t, c.Stop(1))
		serveAs(t, c.Restart(1), "hub", respond)
		require.NoError(t, <-result)
	})
}
