package actors_test

import (
	"runtime"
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

// This file tests what a message that is being decoded delays, and what it does not.

func TestDocumentsThatHaveArrivedPaceNoSender(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withReports(t, func(t *testing.T, c *actorstest.Cluster, to *actor.PID, got *atomic.Int64) {
		for range 6 {
			require.NoError(t, c.Node(0).Send(t.Context(), to, reportOf(4<<20)))
		}
		time.Sleep(40 * time.Millisecond)
		began := time.Now()
		require.NoError(t, c.Node(0).Send(t.Context(), to, []byte{1}))
		require.Zero(t, time.Since(began))
		require.Zero(t, got.Load(), "all 24 MiB await their receipts")
	})
}

func TestShortDocumentPassesLongOnes(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		for range 3 * runtime.GOMAXPROCS(0) {
			s.client.System.Root.Send(serving(s.server, respond), make(document, 257<<10))
		}
		time.Sleep(100 * time.Millisecond)
		to, got := received[document](s.server)
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(1))
		time.Sleep(1100 * time.Millisecond)
		require.Len(t, got, 1)
		time.Sleep(time.Minute) // for the decoders
	})
}

// withImporters runs a test of a server, which is node 0, and its clients.
func withImporters(t *testing.T, clients int, test func(t *testing.T, c *actorstest.Cluster, codec *documentCodec)) {
	bubble.Test(t, func(t *testing.T) {
		codec := &documentCodec{testEnded: t.Context().Done()}
		c := actorstest.New(t, 1+clients, actorstest.Links(time.Millisecond, 0),
			actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.Serializers = []actors.Serializer{codec} }))
		for i := range clients {
			require.NoError(t, errorOf(c.Node(1+i).Connect(t.Context(), c.Node(0).Address())))
		}
		time.Sleep(time.Second)
		test(t, c, codec)
	})
}

func TestDecodingIsBoundedForAllPeersTogether(t *testing.T) {
	const clients = 5
	for size, kept := range map[int]time.Duration{33 << 10: 20 * time.Millisecond, 257 << 10: 52 * time.Millisecond} {
		withImporters(t, clients, func(t *testing.T, c *actorstest.Cluster, codec *documentCodec) {
			cpus := runtime.GOMAXPROCS(0) // the bubble may have lowered it
			began := time.Now()           // with many CPUs, the sends wait for credit
			for i := range clients * cpus {
				c.Node(1+i%clients).System.Root.Send(serving(c.Node(0), respond), make(document, size))
			}
			time.Sleep(kept - time.Since(began))
			most, _ := codec.calls()
			require.Equal(t, 2*cpus, most)
			time.Sleep(900 * time.Millisecond)
			most, _ = codec.calls()
			require.Equal(t, clients*cpus, most, "a decoder that takes so long is taken to wait for I/O")
			time.Sleep(time.Minute)
			_, order := codec.calls()
			require.Len(t, order, clients*cpus)
		})
	}
}

func TestDocumentPassesMuchLongerOnesOfOtherPeers(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // more places would need more than a window of documents
	for short, long := range map[int]int{300 << 10: 2 << 20, 2 << 20: 9 << 20} {
		withImporters(t, 3, func(t *testing.T, c *actorstest.Cluster, codec *documentCodec) {
			places := 2 * runtime.GOMAXPROCS(0)
			for i := range places {
				c.Node(1+i%2).System.Root.Send(serving(c.Node(0), respond), make(document, long))
			}
			time.Sleep(100 * time.Millisecond)
			c.Node(3).System.Root.Send(serving(c.Node(0), respond), make(document, short))
			time.Sleep(50 * time.Millisecond)
			most, _ := codec.calls()
			require.Equal(t, places+1, most)
			time.Sleep(10 * time.Minute)
		})
	}
}

// notifiedPut returns a function that puts into the server's memory, and notifies an actor with document{number}.
func (s *documentSite) notifiedPut(t *testing.T) func(limit time.Duration, to *actor.PID, number byte) error {
	region, err := s.server.Register(make([]byte, 64), rma.RemoteWrite)
	require.NoError(t, err)
	return func(limit time.Duration, to *actor.PID, number byte) error {
		return s.client.Put(within(t, limit), s.server.Ref(region), 0, []byte{1}, rma.Notify(to, document{number}))
	}
}

func TestNotificationFollowsOnlyItsActorsEarlierDocuments(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		put := s.notifiedPut(t)
		local, got := received[document](s.server)
		to := s.server.PID(local.Id)
		s.client.System.Root.Send(serving(s.server, respond), largeDocument(hangs))
		time.Sleep(3 * time.Second) // it gives up its slot
		for _, m := range []document{largeDocument(0), largeDocument(1), {2}} {
			s.client.System.Root.Send(to, m)
		}
		require.NoError(t, put(10*time.Millisecond, serving(s.server, respond), 0), "another actor's notification does not wait")
		time.AfterFunc(100*time.Millisecond, func() { s.client.System.Root.Send(to, largeDocument(4)) })
		require.NoError(t, put(2100*time.Millisecond, to, 3))
		for want := range byte(5) {
			require.Equal(t, want, (<-got)[0])
		}
		s.Kill(1)
	})
}

func TestPutBehindADocumentEndsWithoutEffect(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		put := s.notifiedPut(t)
		local, got := received[document](s.server)
		to := s.server.PID(local.Id)
		s.client.System.Root.Send(to, largeDocument(0))
		err := put(100*time.Millisecond, to, 1)
		requireNotRun(t, err, rma.ErrCanceled)
		require.ErrorContains(t, err, "had not begun, because the actor that it notifies had earlier large messages to decode")
		time.Sleep(2 * time.Second)
		require.Len(t, got, 1)

		s.client.System.Root.Send(to, largeDocument(2))
		s.client.System.Root.Send(to, largeDocument(3))
		time.AfterFunc(100*time.Millisecond, func() { _ = s.server.Shutdown(t.Context()) })
		requireNotRun(t, put(time.Minute, to, 4), rma.ErrEndpointDown)
		require.Len(t, got, 2)
	})
}
