package actors_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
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

// transfers are the ways in which node 0 sends a payload to node 1. Each returns a function that waits for the sender's result, and one
// that reports whether all has arrived.
var transfers = map[string]func(t *testing.T, c *actorstest.Cluster, payload []byte) (result func() error, arrived func() bool){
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
	"large message": func(_ *testing.T, c *actorstest.Cluster, payload []byte) (func() error, func() bool) {
		var complete atomic.Bool
		to := serving(c.Node(1), func(_ actor.Context, b []byte) { complete.Store(bytes.Equal(payload, b)) })
		lost := causes(c.Node(0))
		c.Node(0).System.Root.Send(to, payload)
		return func() error {
			select {
			case err := <-lost:
				return err
			case <-time.After(2 * shortOutage):
				return nil
			}
		}, complete.Load
	},
}

func TestShutdownFinishesATransferThatHasBegunToArrive(t *testing.T) {
	for kind, start := range transfers {
		for name, k := range map[string]struct {
			trouble        func(*actorstest.Cluster)
			limit, longest time.Duration
			result         error
			complete       bool
		}{
			"healthy":       {func(*actorstest.Cluster) {}, time.Minute, 2 * time.Second, nil, true},
			"slow":          {func(c *actorstest.Cluster) { c.Limit(1, 256<<10, 256<<10) }, time.Minute, 30 * time.Second, nil, true},
			"one rail cut":  {func(c *actorstest.Cluster) { c.Cut(0, 1) }, time.Minute, 5 * time.Second, nil, true},
			"silent writer": {func(c *actorstest.Cluster) { c.Partition(0) }, time.Minute, 3 * time.Second, nil, false},
			"blip": {func(c *actorstest.Cluster) {
				c.Partition(0)
				time.AfterFunc(400*time.Millisecond, c.Heal)
			}, time.Minute, 5 * time.Second, nil, true},
			"short context": {func(c *actorstest.Cluster) { c.Limit(1, 1<<20, 1<<20) }, time.Second, 2 * time.Second, context.DeadlineExceeded, false},
		} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				onCluster(t, 2, roomForTransfers, func(t *testing.T, c *actorstest.Cluster) {
					result, arrived := start(t, c, bytes.Repeat([]byte{7}, transferSize))
					time.Sleep(8 * linkDelay)
					time.AfterFunc(8*linkDelay, func() { k.trouble(c) })
					began := time.Now()
					require.ErrorIs(t, c.Node(1).Shutdown(within(t, k.limit)), k.result)
					require.LessOrEqual(t, time.Since(began), k.longest)
					if k.complete {
						require.NoError(t, result())
						require.True(t, arrived())
					} else {
						require.ErrorIs(t, result(), rma.ErrOutcomeUnknown)
					}
				})
			})
		}
	}
}

// The puts overlap, so some are in flight at every stage of the session's end.
func TestPutsAcrossAShutdownLandWholeOrNotAtAll(t *testing.T) {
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
		require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 20*time.Second, "all of it would take 80 s")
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
		put := e.StartPut(region.Key(), 0, make([]byte, transferSize))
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
		require.NoError(t, put.Wait(t.Context()))
		requireNotRun(t, <-flushed, rma.ErrEndpointDown)
		got := make(chan byte, 2)
		serveAs(t, c.Restart(1), "sink", func(_ actor.Context, b []byte) { got <- b[0] })
		require.NoError(t, <-connected)
		require.Equal(t, []byte{1, 2}, []byte{<-got, <-got})
		require.Empty(t, lost)
	})
}

func TestNodesThatShutDownTogetherFinishEachOthersPuts(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		var all sync.WaitGroup
		results := make([]error, 4)
		for i := range 2 {
			_, ref := referred(t, c.Node(1-i), (1+7*i)<<20, readWrite)
			all.Go(func() { results[i] = c.Node(i).Put(t.Context(), ref, 0, make([]byte, (1+7*i)<<20)) })
			all.Go(func() {
				time.Sleep(3 * linkDelay)
				results[2+i] = c.Node(i).Shutdown(t.Context())
			})
		}
		all.Wait()
		require.NoError(t, errors.Join(results...))
	})
}

func TestShutdownFinishesTheGetOfAPeerWithoutLastCalls(t *testing.T) {
	onCluster(t, 2, func(c *actors.Config) { c.DisableFeatures = []string{"last-call"} }, func(t *testing.T, c *actorstest.Cluster) {
		into := make([]byte, transferSize)
		e, region := exposed(t, c, len(into))
		get := e.StartGet(region.Key(), 0, into)
		time.Sleep(3 * linkDelay)
		require.NoError(t, c.Node(1).Shutdown(t.Context()))
		require.NoError(t, get.Wait(t.Context()))
		require.False(t, slices.Contains(into, 0))
	})
}
