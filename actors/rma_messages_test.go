package actors_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/rma"
)

// slowSize takes most of a second on onCluster's links.
const slowSize = 8 << 20

// exposed registers size bytes of ones at node 1, and returns node 0's endpoint for them.
func exposed(t *testing.T, c *actorstest.Cluster, size int) (*endpoint.Endpoint, *rma.Region) {
	t.Helper()
	e, err := c.Node(0).Connect(t.Context(), c.Address(1, 0))
	require.NoError(t, err)
	region, err := c.Node(1).Register(bytes.Repeat([]byte{1}, size), rma.RemoteRead|rma.RemoteWrite)
	require.NoError(t, err)
	return e, region
}

func TestEachRequestGetsOneDoneAfterTheEndpointHasEnded(t *testing.T) {
	for name, how := range sessionEnds {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				e, region := exposed(t, c, 8)
				root, key, pieces := c.Node(0).System.Root, region.Key(), []rma.Piece{{Data: make([]byte, 8)}}
				client, got := received[*rma.Done](c.Node(0))
				terminated := make(chan *actor.PID, 2)
				watch := actor.PropsFromFunc(func(ctx actor.Context) {
					switch m := ctx.Message().(type) {
					case *actor.Started:
						ctx.Watch(e.PID())
					case *actor.Terminated:
						terminated <- m.Who
					}
				})
				root.Spawn(watch)
				synctest.Wait()
				how.end(c)
				require.True(t, e.PID().Equal(<-terminated))
				root.Spawn(watch)
				require.True(t, e.PID().Equal(<-terminated))

				for id, request := range []any{
					&rma.Put{ID: 0, Key: key}, rma.Get{ID: 1, Key: key}, &rma.Flush{ID: 2},
					&rma.PutV{ID: 3, Key: key, Pieces: pieces}, rma.GetV{ID: 4, Key: key, Pieces: pieces},
				} {
					root.RequestWithCustomSender(e.PID(), request, client)
					done := <-got
					require.EqualValues(t, id, done.ID)
					require.ErrorIs(t, done.Err, how.cause)
					require.NotErrorIs(t, done.Err, rma.ErrOutcomeUnknown)
				}
				root.RequestWithCustomSender(actor.NewPID(e.PID().Address, e.PID().Id), &rma.Flush{}, client)
				require.ErrorIs(t, (<-got).Err, rma.ErrEndpointDown, "through a copy of the PID")
				root.RequestWithCustomSender(e.PID(), &rma.Cancel{}, client)
				time.Sleep(time.Minute)
				require.Empty(t, got)
			})
		})
	}
}

func TestPendingIDIsRefused(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		e, region := exposed(t, c, 8)
		client, got := received[*rma.Done](c.Node(0))
		for range 2 {
			c.Node(0).System.Root.RequestWithCustomSender(e.PID(), &rma.Put{ID: 1, Key: region.Key(), Data: []byte{2}}, client)
		}
		require.ErrorIs(t, (<-got).Err, rma.ErrDuplicateID)
		require.NoError(t, (<-got).Err)
	})
}

// The first incarnation fails with some results in its mailbox and one operation in flight. The second uses the same IDs.
func TestRestartedActorSeesOneDoneForEachID(t *testing.T) {
	for name, mailbox := range map[string]actor.MailboxProducer{
		"default": actor.Unbounded(), "bounded": actor.Bounded(4), "batching": actors.Mailbox(),
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				const requests = 12
				e, region := exposed(t, c, 4*slowSize)
				incarnation, done, orphaned := 0, make(chan *rma.Done, 99), make(chan *rma.Orphaned, 99)
				c.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
					switch m := ctx.Message().(type) {
					case *actor.Started:
						incarnation++
						for id := range uint64(requests - 1) {
							ctx.Request(e.PID(), &rma.Get{ID: id, Key: region.Key(), Dst: make([]byte, 8)})
						}
						ctx.Request(e.PID(), &rma.Get{ID: requests - 1, Key: region.Key(), Dst: make([]byte, 4*slowSize)})
					case *rma.Done:
						if incarnation == 1 {
							time.Sleep(200 * time.Millisecond)
							panic("a bug")
						}
						done <- m
					case *rma.Orphaned:
						orphaned <- m
					}
				}, actor.WithMailbox(mailbox)))
				time.Sleep(time.Minute)
				require.Len(t, done, requests)
				seen := map[uint64]bool{}
				for range requests {
					d := <-done
					require.NoError(t, d.Err)
					seen[d.ID] = true
				}
				require.Len(t, seen, requests)
				require.Len(t, orphaned, requests-1, "all but the one that the first incarnation saw")
				for range requests - 1 {
					require.NoError(t, (<-orphaned).Err)
				}
			})
		})
	}
}

func TestStuckRequesterHoldsUpNoOneElse(t *testing.T) {
	for name, option := range map[string]actor.PropsOption{
		"bounded":  actor.WithMailbox(actor.Bounded(4)),
		"dropping": actor.WithMailbox(actor.BoundedDropping(4)),
		"inline":   actor.WithDispatcher(actor.NewSynchronizedDispatcher(10)),
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				const requests = 32
				e, region := exposed(t, c, requests)
				root, gate, got := c.Node(0).System.Root, make(chan struct{}), make(chan uint64, requests)
				client := root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
					if m, ok := ctx.Message().(*rma.Done); ok {
						<-gate
						got <- m.ID
					}
				}, option))
				for id := range uint64(requests) {
					root.RequestWithCustomSender(e.PID(), &rma.Put{ID: id, Key: region.Key(), Offset: id, Data: []byte{2}}, client)
				}
				time.Sleep(time.Second)
				errFlush, errShutdown := e.Flush(within(t, time.Second)), c.Node(0).Shutdown(within(t, time.Second))
				close(gate)
				require.NoError(t, errFlush)
				require.NoError(t, errShutdown)
				time.Sleep(time.Second)
				require.Len(t, got, requests)
			})
		})
	}
}

func TestFreeKnowsWhatStillUsesTheMemory(t *testing.T) {
	onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		const size = 256 << 10
		a, want := c.Node(0), bytes.Repeat([]byte{7}, size)
		e, region := exposed(t, c, size)
		sink, got := received[[]byte](c.Node(1))
		sink = c.Node(1).PID(sink.Id)
		alloc := func() []byte {
			buf, err := a.Alloc(size)
			require.NoError(t, err)
			return append(buf[:0], want...)
		}
		c.Partition(1)
		time.AfterFunc(time.Second, c.Heal)

		message, notification, source := alloc(), alloc(), alloc()
		require.NoError(t, a.Send(t.Context(), sink, message[1:]))
		require.NoError(t, a.Free(message))
		e.StartPut(region.Key(), 0, nil, rma.Fence(), rma.Notify(sink, notification[:100]))
		require.NoError(t, a.Free(notification))
		client, done := received[*rma.Done](a)
		a.System.Root.RequestWithCustomSender(e.PID(), &rma.Put{Key: region.Key(), Data: source[size-1:]}, client)
		require.ErrorIs(t, a.Free(source), actors.ErrInUse)

		require.Equal(t, want[1:], <-got)
		require.Equal(t, want[:100], <-got)
		require.NoError(t, (<-done).Err)
		require.NoError(t, a.Free(source))
	})
}
