package actors_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

func TestLargeRepliesAreDecodedOutsideTheReader(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		store := serving(s.server, func(c actor.Context, b []byte) { c.Respond(largeDocument(b[0])) })
		requireNotRun(t, errorOf(s.client.Ask(t.Context(), store, largeDocument(garbled))), actors.ErrBadPayload)
		require.ErrorIs(t, errorOf(s.client.Ask(t.Context(), store, []byte{garbled})), actors.ErrBadReply)
		err := errorOf(s.client.Ask(within(t, 100*time.Millisecond), store, []byte{0}))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "the reply is still being decoded")
		err = errorOf(s.client.Ask(within(t, 100*time.Millisecond), serving(s.server, respond), largeDocument(0)))
		require.ErrorContains(t, err, "the peer has yet to decode it")

		asker, answers := received[*actors.Answer](s.client)
		require.NoError(t, s.client.AskAsync(t.Context(), store, []byte{1}, asker, nil))
		future := s.client.System.Root.RequestFuture(store, []byte{2}, time.Minute)
		s.requireFreeRails(t)
		require.NoError(t, s.Stop(1), "it waits for the receipts of its replies")
		require.Equal(t, &actors.Answer{Reply: largeDocument(1)}, <-answers)
		reply, err := future.Result()
		require.NoError(t, err)
		require.Equal(t, largeDocument(2), reply)
	})
}

func TestDecoderThatPanicsCostsOneMessage(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		to, got := received[document](s.server)
		lost := causes(s.client)
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(panics))
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(1))
		require.Equal(t, largeDocument(1), <-got)
		require.ErrorIs(t, <-lost, actors.ErrBadPayload)
		require.NoError(t, s.Stop(0))
	})
}

// withHungDecoders runs a test in which the decoders for some actors never return, on either node. behind is one of those actors.
func withHungDecoders(t *testing.T, count int, test func(t *testing.T, s *documentSite, behind *actor.PID)) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		var to *actor.PID
		for range count {
			to = serving(s.server, func(actor.Context, []byte) { t.Error("a message has passed one that is not decoded") })
			s.client.System.Root.Send(to, largeDocument(hangs))
		}
		time.Sleep(time.Duration(2*count+1) * time.Second) // they may have to share one slot
		test(t, s, to)
	})
}

func TestDecoderThatHangsHoldsUpOnlyItsOwnActor(t *testing.T) {
	withHungDecoders(t, runtime.GOMAXPROCS(0), func(t *testing.T, s *documentSite, behind *actor.PID) {
		s.client.System.Root.Send(behind, []byte{0})
		s.requireFreeRails(t)
		to, got := received[document](s.server)
		s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(1))
		time.Sleep(3 * time.Second)
		require.Len(t, got, 1)

		next := s.Restart(0)
		require.NoError(t, errorOf(next.Ask(within(t, 2*time.Second), serving(s.server, respond), []byte{})), "the next session begins")
	})
}

func TestReportsOfManyMessagesWaitOnceForADecoderThatHangs(t *testing.T) {
	const count = 40
	withHungDecoders(t, 1, func(t *testing.T, s *documentSite, behind *actor.PID) {
		lost := causes(s.client)
		for range count - 1 {
			s.client.System.Root.Send(behind, largeDocument(hangs))
		}
		s.Restart(1)
		time.Sleep(10 * time.Second)
		require.Len(t, lost, count)
	})
}

func TestShutdownEndsBesideADecoderThatHangs(t *testing.T) {
	for name, k := range map[string]struct {
		node         int
		limit, takes time.Duration
	}{
		"sender with a deadline":   {0, time.Second, time.Second},
		"receiver with a deadline": {1, time.Second, time.Second},
		"sender without":           {0, time.Hour, 35 * time.Second},
		"receiver without":         {1, time.Hour, actors.DefaultOutageLimit},
	} {
		t.Run(name, func(t *testing.T) {
			withHungDecoders(t, 1, func(t *testing.T, s *documentSite, _ *actor.PID) {
				lost, began := causes(s.client), time.Now()
				require.Error(t, s.Node(k.node).Shutdown(within(t, k.limit)))
				require.InDelta(t, k.takes, time.Since(began), float64(900*time.Millisecond))
				require.ErrorIs(t, <-lost, rma.ErrOutcomeUnknown)
			})
		})
	}
}

func TestShutdownWaitsForALongQueueOfDocuments(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		to, got := received[document](s.server)
		for i := range byte(50) {
			s.client.System.Root.Send(s.server.PID(to.Id), largeDocument(i))
		}
		require.NoError(t, s.client.Shutdown(t.Context()))
		require.Len(t, got, 50)
	})
}

// report is JSON that takes 25 ms for a megabyte to decode.
type report struct{ Text slowText }

type slowText string

// MarshalText completes the pair of methods, so that a sender does not decode the text to check it.
func (s slowText) MarshalText() ([]byte, error) { return []byte(s), nil }

func (*slowText) UnmarshalJSON(b []byte) error {
	time.Sleep(25 * time.Duration(len(b)))
	return nil
}

func reportOf(size int) report { return report{slowText(strings.Repeat("x", size))} }

func withReports(t *testing.T, test func(t *testing.T, c *actorstest.Cluster, to *actor.PID, got *atomic.Int64)) {
	bubble.Test(t, func(t *testing.T) {
		got := new(atomic.Int64)
		c := actorstest.New(t, 2, actorstest.Rails(1), actorstest.Links(50*time.Microsecond, 1e9),
			actorstest.Configure(func(node int, cfg *actors.Config) {
				cfg.JSONTypes = map[string]any{"report": report{}}
			}),
			actorstest.Setup(func(n *actorstest.Node) {
				require.NoError(t, spawnAs(n.Node, "store", func(c actor.Context) {
					if _, ok := c.Message().(report); ok {
						got.Add(1)
					}
				}))
			}))
		require.NoError(t, errorOf(c.Node(0).Connect(t.Context(), c.Node(1).Address())))
		test(t, c, c.Node(1).PID("store"), got)
	})
}

func flush(t *testing.T, from *actorstest.Node, to *actor.PID) {
	t.Helper()
	e, err := from.Connect(t.Context(), to.Address)
	require.NoError(t, err)
	require.NoError(t, e.Flush(within(t, time.Second)))
	time.Sleep(time.Microsecond) // for the actor
}

func TestFloodBehindADocumentDoesNotDelayItsReceiptForEver(t *testing.T) {
	withReports(t, func(t *testing.T, c *actorstest.Cluster, to *actor.PID, got *atomic.Int64) {
		var sent atomic.Int64
		var over atomic.Bool
		defer over.Store(true)
		go func() {
			for m, row := reportOf(1<<20), reportOf(8<<10); !over.Load(); m = row {
				c.Node(0).System.Root.Send(to, m)
				sent.Add(1)
				time.Sleep(150 * time.Microsecond) // a row takes 200 µs to decode
			}
		}()
		time.Sleep(20 * time.Millisecond)
		covered := sent.Load()
		flush(t, c.Node(0), to)
		require.GreaterOrEqual(t, got.Load(), covered)
	})
}

func TestLeavingNodeDeclinesTheDocumentsThatItHasNotBegun(t *testing.T) {
	const reports = 20
	withReports(t, func(t *testing.T, c *actorstest.Cluster, to *actor.PID, got *atomic.Int64) {
		lost := causes(c.Node(0))
		for range reports {
			c.Node(0).System.Root.Send(to, reportOf(1<<20))
		}
		time.Sleep(60 * time.Millisecond)
		before := got.Load()
		require.Less(t, shutdownTime(t.Context(), t, c.Node(1)), 30*time.Millisecond)
		require.LessOrEqual(t, got.Load(), before+1)
		c.Restart(1)
		time.Sleep(5 * time.Second)
		require.EqualValues(t, reports, got.Load())
		require.Empty(t, lost)
	})
}

func TestDrainAnswersTheCallsThatWereWaitingToBeDecoded(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		store := s.server.PID(s.server.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if d, ok := c.Message().(document); ok {
				c.Respond([]byte{d[0]})
			}
		})).Id)
		results := make(chan error, 3)
		for _, request := range []document{largeDocument(0), {1}, largeDocument(2)} {
			go func() { results <- errorOf(s.client.Ask(t.Context(), store, request)) }()
			time.Sleep(10 * time.Millisecond)
		}
		require.NoError(t, s.Stop(1))
		require.NoError(t, errors.Join(<-results, <-results, <-results))
	})
}

func TestOwnSerializerDecodesAsideAfterAFailover(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		s.Cut(1, 0)
		time.Sleep(time.Second)
		s.client.System.Root.Send(serving(s.server, respond), largeDocument(0))
		s.requireFreeRails(t)
	})
}
