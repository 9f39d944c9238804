package actors_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rail"
	"railyard/rma"
)

// The store is slower than its writer, and needs the network for each upload.
func TestEachNotifiedPutThatSucceedsIsUsedBeforeShutdownReturns(t *testing.T) {
	for name, handle := range map[string]func(c actor.Context, passOn func()){
		"in Receive": func(_ actor.Context, passOn func()) { passOn() },
		"in an Await": func(c actor.Context, passOn func()) {
			actors.Await(c, func(context.Context) (bool, error) {
				passOn()
				return true, nil
			}, func(bool, error) {})
		},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 3, defaultOutage, func(t *testing.T, c *actorstest.Cluster) {
				const puts = 100
				_, ref := referred(t, c.Node(1), 8, readWrite)
				archive, archived := counting(t, c.Node(2), 0)
				store := serving(c.Node(1), func(ctx actor.Context, b []byte) {
					handle(ctx, func() {
						time.Sleep(100 * time.Millisecond)
						c.Node(1).System.Root.Send(archive, b)
					})
				})
				var succeeded atomic.Int64
				var writers sync.WaitGroup
				for i := range puts {
					writers.Go(func() {
						time.Sleep(time.Duration(i) * 5 * time.Millisecond)
						if c.Node(0).Put(t.Context(), ref, 0, []byte{1}, rma.Notify(store, []byte{})) == nil {
							succeeded.Add(1)
						}
					})
				}
				time.Sleep(100 * time.Millisecond)
				require.NoError(t, c.Stop(1))
				writers.Wait()
				require.Equal(t, succeeded.Load(), archived.Load())
				require.Positive(t, succeeded.Load())
				require.Less(t, succeeded.Load(), int64(puts/2), "later puts must not prolong the shutdown")
			})
		})
	}
}

// The test kit would keep the memory mapped in any case.
func TestShutdownLeavesMemoryMappedForABusyActor(t *testing.T) {
	t.Parallel()
	for _, notified := range []bool{true, false} {
		cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, ShutdownWait: 200 * time.Millisecond}
		server, err := actors.Start(quietSystem(), cfg)
		require.NoError(t, err)
		client, err := actors.Start(quietSystem(), actors.Config{Rails: cfg.Rails})
		require.NoError(t, err)
		memory, err := server.Alloc(4096)
		require.NoError(t, err)
		region, err := server.Register(memory, rma.RemoteWrite)
		require.NoError(t, err)
		step, read := make(chan struct{}), make(chan byte)
		require.NoError(t, spawnAs(server, "store", onBytes(func(actor.Context, []byte) {
			<-step
			<-step
			read <- memory[0]
		})))
		store := actor.NewPID(server.Address(), "store")
		if notified {
			require.NoError(t, client.Put(t.Context(), server.Ref(region), 0, []byte{7}, rma.Notify(store, []byte{})))
		} else {
			require.NoError(t, client.Put(t.Context(), server.Ref(region), 0, []byte{7}))
			require.NoError(t, client.Send(t.Context(), store, []byte{}))
		}
		step <- struct{}{}
		require.ErrorContains(t, server.Shutdown(t.Context()), "not handled: 1,")
		step <- struct{}{}
		require.EqualValues(t, 7, <-read)
		require.NoError(t, server.Free(memory))
		require.NoError(t, client.Shutdown(t.Context()))
	}
}
