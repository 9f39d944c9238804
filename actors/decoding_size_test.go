package actors_test

import (
	"context"
	"fmt"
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
)

// wideRow takes 384 bytes, and 3 as JSON.
type wideRow struct {
	Cells [24]string `json:",omitzero"`
}

const (
	growthLimit = 64 << 20
	tableRows   = 11_000 // 33 kB as JSON, and 4 MiB decoded
)

// growthSite is a server, and a client whose window has grown with plain bytes.
type growthSite struct {
	*actorstest.Cluster
	server, client *actorstest.Node
	table          []wideRow
}

func withGrownWindow(t *testing.T, test func(t *testing.T, s *growthSite)) {
	testenv.SkipBelow(t, testenv.Merge)
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 3, actorstest.Links(10*time.Millisecond, 1<<30), actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.JSONTypes = map[string]any{"rows": []wideRow{}}
			cfg.MaxMemory, cfg.Window, cfg.MaxMessage = growthLimit, 2<<20, 1<<20
		}))
		files := serving(c.Node(0), func(actor.Context, []byte) {})
		for range 30 {
			require.NoError(t, sendWithin(time.Minute, c.Node(1), files, 1<<20))
		}
		time.Sleep(time.Second) // for the credit to return
		test(t, &growthSite{c, c.Node(0), c.Node(1), make([]wideRow, tableRows)})
	})
}

// tables spawns an actor that handles each table.
func (s *growthSite) tables(handle func(actor.Context)) *actor.PID {
	return copyOf(s.server.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]wideRow); ok {
			handle(c)
		}
	})))
}

// flood sends tables to the actors in turn until the sender has to wait, and returns how many.
func (s *growthSite) flood(t *testing.T, to ...*actor.PID) (sent int) {
	for s.client.Send(within(t, time.Second), to[sent%len(to)], s.table) == nil {
		sent++
	}
	require.Greater(t, sent, growthLimit/(4<<20), "the credit was for more than the limit")
	return sent
}

func TestLargeMessagesStayEncodedAndUnconfirmedAtTheLimit(t *testing.T) {
	for _, count := range []int{1, 30} {
		t.Run(fmt.Sprint(count, " actors"), func(t *testing.T) {
			withGrownWindow(t, func(t *testing.T, s *growthSite) {
				var handled atomic.Int64
				var to []*actor.PID
				paused, resume := context.WithCancel(t.Context())
				defer resume()
				for range count {
					to = append(to, s.tables(func(actor.Context) { <-paused.Done(); handled.Add(1) }))
				}
				sent := s.flood(t, to...)
				require.Less(t, s.server.Memory().Messages, uint64(growthLimit+(1+2*runtime.GOMAXPROCS(0))*4<<20))
				peer, err := s.client.Connect(t.Context(), s.server.Address())
				require.NoError(t, err)
				require.ErrorIs(t, peer.Flush(within(t, time.Second)), context.DeadlineExceeded)
				resume()
				require.NoError(t, peer.Flush(within(t, time.Minute)))
				time.Sleep(time.Second)
				require.EqualValues(t, sent, handled.Load())
			})
		})
	}
}

func TestMessagesThatStayEncodedHoldUpNoOtherActor(t *testing.T) {
	withGrownWindow(t, func(t *testing.T, s *growthSite) {
		s.flood(t, s.tables(func(actor.Context) { <-t.Context().Done() }))
		healthy := s.tables(func(c actor.Context) { c.Respond(marked) })
		for range 10 {
			require.NoError(t, errorOf(s.Node(2).Ask(within(t, 500*time.Millisecond), healthy, s.table)))
			time.Sleep(300 * time.Millisecond)
		}
		require.NoError(t, errorOf(s.client.Ask(within(t, time.Second), serving(s.server, respond), marked)))
	})
}

func TestStopPassesMessagesThatStayEncoded(t *testing.T) {
	withGrownWindow(t, func(t *testing.T, s *growthSite) {
		var handled atomic.Int64
		to := s.tables(func(actor.Context) { time.Sleep(5 * time.Second); handled.Add(1) })
		s.flood(t, to)
		before := handled.Load()
		require.NoError(t, s.client.System.Root.StopFuture(to).Wait())
		require.LessOrEqual(t, handled.Load(), before+1)
	})
}

func TestSenderBehindEncodedMessagesTellsAStuckActorFromASlowOne(t *testing.T) {
	for pace, dropped := range map[time.Duration]int64{20 * time.Second: 0, time.Hour: 1} {
		t.Run(pace.String(), func(t *testing.T) {
			withGrownWindow(t, func(t *testing.T, s *growthSite) {
				to := s.tables(func(actor.Context) {
					select {
					case <-time.After(pace):
					case <-t.Context().Done():
					}
				})
				s.flood(t, to)
				var dead atomic.Int64
				s.client.System.EventStream.Subscribe(func(event any) {
					if _, ok := event.(*actor.DeadLetterEvent); ok {
						dead.Add(1)
					}
				})
				began := time.Now()
				s.client.System.Root.Send(to, s.table)
				require.Equal(t, dropped, dead.Load())
				require.Equal(t, dropped == 1, time.Since(began) < 35*time.Second)
			})
		})
	}
}

func TestShutdownLeavesEncodedMessagesToTheirSender(t *testing.T) {
	withGrownWindow(t, func(t *testing.T, s *growthSite) {
		var handled atomic.Int64
		handle := actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]wideRow); ok {
				time.Sleep(500 * time.Millisecond)
				handled.Add(1)
			}
		})
		require.NoError(t, errorOf(s.server.System.Root.SpawnNamed(handle, "tables")))
		var reported atomic.Int64
		s.client.System.EventStream.Subscribe(func(event any) {
			if _, ok := event.(*actor.DeadLetterEvent); ok {
				reported.Add(1)
			}
		})
		sent := s.flood(t, s.server.PID("tables"))
		require.NoError(t, s.server.Shutdown(within(t, time.Minute)))
		time.Sleep(2 * time.Minute)
		require.EqualValues(t, sent, handled.Load()+reported.Load())
	})
}

// The uploader's earlier message makes the server expect its next ones to grow a hundredfold.
func TestSlowUploadAfterSparseRowsHoldsUpNobody(t *testing.T) {
	withGrownWindow(t, func(t *testing.T, s *growthSite) {
		store := serving(s.server, func(c actor.Context, _ []byte) { c.Respond(marked) })
		require.NoError(t, errorOf(s.client.Ask(t.Context(), s.tables(func(c actor.Context) { c.Respond(marked) }), s.table[:8000])))
		s.Limit(1, 50e3, 0)
		uploaded := make(chan error, 1)
		go func() { uploaded <- errorOf(s.client.Ask(t.Context(), store, make([]byte, 1<<20))) }()
		for len(uploaded) == 0 {
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, errorOf(s.Node(2).Ask(within(t, 500*time.Millisecond), store, make([]byte, 1<<20))))
		}
		require.NoError(t, <-uploaded)
	})
}
