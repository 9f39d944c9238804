package actors_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

const transferSize = 8 << 20

func roomForTransfers(c *actors.Config) { c.Window, c.MaxMessage = 64<<20, 2*transferSize }

// uploads are the ways in which node 0 writes a payload to node 1. Each returns a function that waits for the sender's result, and one
// that reports whether all has arrived.
var uploads = map[string]func(t *testing.T, c *actorstest.Cluster, payload []byte) (result func() error, arrived func() bool){
	"put": func(t *testing.T, c *actorstest.Cluster, payload []byte) (func() error, func() bool) {
		e, region := exposed(t, c, len(payload))
		op := e.StartPut(region.Key(), 0, payload)
		return func() error { return op.Wait(t.Context()) }, func() bool { return bytes.Equal(payload, region.Bytes()) }
	},
	"vectored put": func(t *testing.T, c *actorstest.Cluster, payload []byte) (func() error, func() bool) {
		e, region := exposed(t, c, len(payload))
		var pieces []rma.Piece
		for at := 0; at < len(payload); at += blockSize {
			pieces = append(pieces, rma.Piece{Offset: uint64(at), Data: payload[at : at+blockSize]})
		}
		op := e.StartPutV(region.Key(), pieces)
		return func() error { return op.Wait(t.Context()) }, func() bool { return bytes.Equal(payload, region.Bytes()) }
	},
	"notified put into a pool": func(t *testing.T, c *actorstest.Cluster, payload []byte) (func() error, func() bool) {
		pool, err := c.Node(1).NewPool(actors.PoolConfig{Limit: len(payload)})
		require.NoError(t, err)
		buffer, err := pool.Lease(t.Context(), len(payload), rma.RemoteWrite)
		require.NoError(t, err)
		var complete atomic.Bool
		to := serving(c.Node(1), func(actor.Context, []byte) { complete.Store(bytes.Equal(payload, buffer.Bytes())) })
		result := make(chan error, 1)
		go func() { result <- c.Node(0).Put(t.Context(), buffer.Ref(), 0, payload, rma.Notify(to, []byte{1})) }()
		return func() error { return <-result }, complete.Load
	},
}

func TestShutdownCancelsAPutThatHasBegunToArrive(t *testing.T) {
	for kind, start := range uploads {
		for name, k := range map[string]struct {
			trouble func(*actorstest.Cluster)
			known   bool
		}{
			"healthy":       {func(*actorstest.Cluster) {}, true},
			"slow":          {func(c *actorstest.Cluster) { c.Limit(1, 1<<20, 1<<20) }, true},
			"one rail cut":  {func(c *actorstest.Cluster) { c.Cut(0, 1) }, true},
			"silent writer": {func(c *actorstest.Cluster) { c.Partition(0) }, false},
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
					c.Limit(1, 2<<20, 2<<20)
					result, arrived := start(t, c, bytes.Repeat([]byte{7}, transferSize))
					time.Sleep(30 * linkDelay)
					k.trouble(c)
					require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 2*time.Second)
					err := result()
					require.False(t, arrived())
					if !k.known {
						require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
						return
					}
					requireNotRun(t, err, rma.ErrEndpointDown)
					require.ErrorContains(t, err, "the peer is shutting down")
					require.ErrorIs(t, err, rma.ErrCanceled, "it may have written a part")
				})
			})
		}
	}
}

// The target alone decides, so the writer's release does not matter. Its last call comes late, after a long put of its own.
func TestNodeThatFlushesConfirmsNoPut(t *testing.T) {
	for kind, start := range uploads {
		t.Run(kind, func(t *testing.T) {
			onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
				c.Limit(1, 256<<10, 2<<20)
				_, ref := referred(t, c.Node(0), 2<<20, readWrite)
				own := make(chan error, 1)
				go func() { own <- c.Node(1).Put(t.Context(), ref, 0, make([]byte, 2<<20)) }()
				time.Sleep(time.Second)
				result, arrived := start(t, c, bytes.Repeat([]byte{7}, transferSize))
				require.NoError(t, c.Node(1).Shutdown(t.Context()))
				require.NoError(t, <-own)
				requireNotRun(t, result(), rma.ErrEndpointDown)
				require.False(t, arrived())
			})
		})
	}
}

// The puts overlap, so some are in flight at every stage of the session's end.
func TestPutsAcrossAShutdownHaveKnownOutcomes(t *testing.T) {
	for _, size := range []int{8, 4 << 10, 100 << 10} {
		onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
			const puts = 200
			region, ref := referred(t, c.Node(1), puts*size, readWrite)
			results := make([]error, puts)
			var writers sync.WaitGroup
			for i := range puts {
				writers.Go(func() {
					time.Sleep(time.Duration(i) * 3 * time.Millisecond)
					results[i] = c.Node(0).Put(t.Context(), ref, uint64(i*size), make([]byte, size))
				})
			}
			time.Sleep(100 * time.Millisecond)
			require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 400*time.Millisecond)
			writers.Wait()
			for i, err := range results {
				require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
				want := map[bool]int{true: size}[err == nil]
				if err != nil && size > 8 { // a canceled put may have written a part
					continue
				}
				require.Equal(t, want, bytes.Count(region.Bytes()[i*size:][:size], []byte{0}), "put %d: %v", i, err)
			}
			require.NoError(t, results[0])
			require.Error(t, results[puts-1])
		})
	}
}

func TestWorkThatHasNotBegunDoesNotProlongAShutdown(t *testing.T) {
	onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
		const size, each = 1 << 20, 20
		c.Limit(1, 256<<10, 256<<10)
		e, region := exposed(t, c, size+1)
		to, got := counting(t, c.Node(1), 0)
		lost := causes(c.Node(0))
		var ops []*rma.Op
		for i := range each {
			ops = append(ops, e.StartPut(region.Key(), 0, make([]byte, size)))
			c.Node(0).System.Root.Send(to, distinct(size, 0, i))
		}
		commit := e.StartPut(region.Key(), size, []byte{0}, rma.Fence())
		time.Sleep(time.Second)
		require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 5*time.Second, "all of it would take 80 s")
		for _, op := range ops {
			require.NotErrorIs(t, op.Wait(t.Context()), rma.ErrOutcomeUnknown)
		}
		requireNotRun(t, commit.Wait(t.Context()), rma.ErrEndpointDown)
		require.EqualValues(t, 1, region.Bytes()[size], "a fenced put must not follow puts that were held back")
		time.Sleep(time.Second)
		require.Len(t, lost, each-int(got.Load()))
		for range len(lost) {
			requireNotRun(t, <-lost, rma.ErrEndpointDown)
		}
	})
}

func TestMessagesAfterTheLastCallWaitForTheNextProcess(t *testing.T) {
	onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
		c.Limit(1, 256<<10, 256<<10)
		client, to := c.Node(0), c.Node(1).PID("sink")
		e, region := exposed(t, c, transferSize)
		get := e.StartGet(region.Key(), 0, make([]byte, transferSize))
		time.Sleep(time.Second)
		lost, flushed, connected := causes(client), make(chan error, 1), make(chan error, 1)
		time.AfterFunc(8*time.Second, func() {
			client.System.Root.Send(to, []byte{1})
			sent := client.Send(t.Context(), to, bytes.Repeat([]byte{2}, blockSize))
			go func() { flushed <- e.Flush(t.Context()) }()
			next, err := client.Connect(t.Context(), to.Address)
			if next == e {
				err = errors.New("Connect has returned a session that takes no work")
			}
			connected <- errors.Join(sent, err)
		})
		require.NoError(t, c.Stop(1))
		require.NoError(t, get.Wait(t.Context()))
		requireNotRun(t, <-flushed, rma.ErrEndpointDown)
		got := make(chan byte, 2)
		serveAs(t, c.Restart(1), "sink", func(_ actor.Context, b []byte) { got <- b[0] })
		require.NoError(t, <-connected)
		require.Equal(t, []byte{1, 2}, []byte{<-got, <-got})
		require.Empty(t, lost)
	})
}

func TestNodesThatShutDownTogetherCancelEachOthersPuts(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		var all sync.WaitGroup
		results := make([]error, 4)
		for i := range 2 {
			_, ref := referred(t, c.Node(1-i), transferSize, readWrite)
			all.Go(func() { results[i] = c.Node(i).Put(t.Context(), ref, 0, make([]byte, transferSize)) })
			all.Go(func() {
				time.Sleep(3 * linkDelay)
				results[2+i] = c.Node(i).Shutdown(t.Context())
			})
		}
		all.Wait()
		requireNotRun(t, results[0], rma.ErrEndpointDown)
		requireNotRun(t, results[1], rma.ErrEndpointDown)
		require.NoError(t, errors.Join(results[2:]...))
	})
}

func TestUndeliveredMessagesWaitForTheNextProcessInOrder(t *testing.T) {
	for name, k := range map[string]struct {
		sizes []int
		rail  int
	}{
		"large":               {[]int{256 << 10}, 0},
		"large and small":     {[]int{1 << 20, 8, 33 << 10, 4 << 10}, 0},
		"to a second address": {[]int{1 << 20, 8}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			const messages = 80
			onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
				c.Limit(1, 2<<20, 2<<20)
				got, lost := make(chan uint64, 2*messages), causes(c.Node(0))
				sink := func(_ actor.Context, b []byte) { got <- binary.BigEndian.Uint64(b) }
				serveAs(t, c.Node(1), "sink", sink)
				to := actor.NewPID(c.Address(1, k.rail), "sink")
				go func() {
					for i := range messages {
						c.Node(0).System.Root.Send(to, distinct(k.sizes[i%len(k.sizes)], 0, i))
						time.Sleep(time.Duration(i/(messages/2)) * 50 * time.Millisecond) // the second half spans the restart
					}
				}()
				time.Sleep(500 * time.Millisecond)
				require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), time.Second)
				require.Less(t, len(got), messages/2)
				serveAs(t, c.Restart(1), "sink", sink)
				time.Sleep(20 * time.Second)
				require.Empty(t, lost)
				require.Len(t, got, messages)
				for i := range messages {
					require.EqualValues(t, i, <-got)
				}
			})
		})
	}
}
