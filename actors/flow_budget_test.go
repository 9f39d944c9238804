package actors_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

const smallBudget = 4 << 20

// onBudget runs a test in virtual time. Node 0 is the server; the others are its peers, to which change applies.
func onBudget(t *testing.T, peers int, change func(*actors.Config), test func(*testing.T, *actorstest.Cluster, *actorstest.Node)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 1+peers, actorstest.Rails(1), actorstest.Links(100*time.Microsecond, 0),
			actorstest.Configure(func(i int, c *actors.Config) {
				c.Window, c.MaxMessage, c.MaxMemory, c.StreamWindow = smallWindow, 700<<10, smallBudget, 256<<10
				if i > 0 && change != nil {
					change(c)
				}
			}))
		for i := range peers {
			dial(t, c.Node(1+i), c.Node(0))
		}
		test(t, c, c.Node(0))
	})
}

func dial(t *testing.T, from, to *actorstest.Node) {
	t.Helper()
	_, err := from.Connect(t.Context(), to.Address())
	require.NoError(t, err)
}

func copyOf(pid *actor.PID) *actor.PID { return actor.NewPID(pid.Address, pid.Id) }

func answers(from *actorstest.Node, pid *actor.PID, size int) error {
	return from.System.Root.RequestFuture(copyOf(pid), make([]byte, size), time.Second).Wait()
}

// gated returns an actor that is stuck until open is called, and counts the bytes that it processes.
func gated(t *testing.T, n *actorstest.Node, processed *atomic.Int64) (pid *actor.PID, open func()) {
	ctx, open := context.WithCancel(t.Context())
	return serving(n, func(_ actor.Context, b []byte) { <-ctx.Done(); processed.Add(int64(len(b))) }), open
}

func TestEndedSessionsStayInTheBudget(t *testing.T) {
	onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		var processed atomic.Int64
		writer, open := gated(t, server, &processed)
		healthy, sent, last := serving(server, respond), 0, 0
		for range 20 {
			job := c.Node(1)
			dial(t, job, server)
			last = saturate(job, copyOf(writer))
			sent += last
			require.NoError(t, answers(job, healthy, 400<<10))
			require.NoError(t, c.Stop(1))
			c.Restart(1)
		}
		require.LessOrEqual(t, last, smallBudget/128, "a new peer may add little to a paused actor")
		require.Less(t, sent, smallBudget/2)

		m := server.Memory()
		assert.InEpsilon(t, sent, m.Departed, 0.05)
		assert.Equal(t, m.Departed, m.Used())
		assert.Equal(t, 1, m.PausedActors)
		assert.Equal(t, writer.Id, m.Actors[0].Name)
		assert.Equal(t, c.Address(1, 0), m.Peers[0].Name)
		assert.True(t, server.Flow()[0].Departed)
		dial(t, c.Node(1), server)
		assert.ErrorContains(t, sendWithin(time.Second, c.Node(1), copyOf(writer), 256<<10), "MaxMemory")

		open()
		require.NoError(t, sendWithin(time.Second, c.Node(1), copyOf(writer), 256<<10))
		time.Sleep(time.Second)
		assert.EqualValues(t, sent+256<<10, processed.Load())
		assert.Zero(t, server.Memory().Used())
		assert.Len(t, server.Flow(), 1)
	})
}

func TestLargestMessagesFromManyPeersTakeTurns(t *testing.T) {
	const peers, each = 12, 4
	onBudget(t, peers, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		var got atomic.Int64
		var senders sync.WaitGroup
		for i := range peers {
			to := serving(server, func(actor.Context, []byte) {
				time.Sleep(20 * time.Millisecond)
				m := server.Memory()
				assert.LessOrEqual(t, m.Used()+m.Promised, uint64(smallBudget))
				got.Add(1)
			})
			senders.Go(func() {
				for range each {
					assert.NoError(t, sendWithin(time.Second, c.Node(1+i), to, 700<<10))
				}
			})
		}
		senders.Wait()
		time.Sleep(time.Second)
		require.EqualValues(t, peers*each, got.Load())
	})
}

func TestIdlePeersGiveTheirCreditBack(t *testing.T) {
	const peers = 12
	onBudget(t, peers, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		to := serving(server, func(actor.Context, []byte) {})
		for i := 1; i <= peers; i++ {
			require.Less(t, c.Node(i).Flow()[0].Out.Granted, uint64(smallWindow/2), "windows start small")
			require.Equal(t, 4*smallWindow, saturate(c.Node(i), copyOf(to)))
			require.Greater(t, c.Node(i).Flow()[0].Out.Granted, uint64(smallWindow/2), "peer %d is the only busy one", i)
			time.Sleep(2 * time.Second)
		}
		require.LessOrEqual(t, server.Memory().Promised, uint64(smallBudget/3*2))
	})
}

func TestAStuckActorIsNamedInOneWarning(t *testing.T) {
	logs, configure := logged(func(c *actors.Config) { c.Window, c.MaxMessage, c.MaxMemory = smallWindow, 700<<10, smallBudget })
	onNodes(t, 9, configure, func(t *testing.T, c *actorstest.Cluster) {
		stuck, open := gated(t, c.Node(0), new(atomic.Int64))
		defer open()
		for peer := 1; peer < 9; peer++ {
			for sendWithin(time.Second, c.Node(peer), copyOf(stuck), 32<<10) == nil {
			}
		}
		warnings := logs.FilterMessageSnippet("holds its share of Config.MaxMemory").All()
		require.Len(t, warnings, 1)
		assert.Equal(t, stuck.Id, warnings[0].ContextMap()["actor"])
	})
}

// A pause slows the senders of a slow actor down. It does not stop them for as long as the backlog takes to shrink.
func TestAPausedActorThatWorksLosesNoMessage(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const peers, each = 8, 150
	onBudget(t, peers, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		var got, paused atomic.Int64
		to := serving(server, func(actor.Context, []byte) {
			time.Sleep(10 * time.Millisecond)
			paused.Add(int64(server.Memory().PausedActors))
			got.Add(1)
		})
		var senders sync.WaitGroup
		for i := range peers {
			senders.Go(func() {
				pid := copyOf(to)
				for range each {
					c.Node(1+i).System.Root.Send(pid, make([]byte, 8<<10))
				}
			})
			time.Sleep(20 * time.Millisecond)
		}
		senders.Wait()
		time.Sleep(5 * time.Second)
		require.EqualValues(t, peers*each, got.Load())
		require.Positive(t, paused.Load())
	})
}

func TestRequestsBetweenTwoFullNodesDoNotDeadlock(t *testing.T) {
	const requests = 300
	twoNodes(t, func(c *actors.Config) { c.MaxMemory = smallWindow }, func(t *testing.T, a, b *actorstest.Node) {
		var replies atomic.Int64
		for _, side := range [][2]*actorstest.Node{{a, b}, {b, a}} {
			n, peer := side[0], side[1].PID("player")
			_, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(onBytes(func(ctx actor.Context, m []byte) {
				switch {
				case len(m) == 0:
					for range requests {
						ctx.Request(peer, make([]byte, 16<<10))
					}
				case ctx.Sender() != nil:
					ctx.Respond(m)
				default:
					replies.Add(1)
				}
			})), "player")
			require.NoError(t, err)
		}
		for range 8 {
			saturate(a, serving(b, stuck(t)))
			saturate(b, serving(a, stuck(t)))
		}
		require.Greater(t, min(a.Memory().Used(), b.Memory().Used()), uint64(smallWindow*3/4))
		a.System.Root.Send(a.PID("player"), []byte{})
		b.System.Root.Send(b.PID("player"), []byte{})
		time.Sleep(5 * time.Second)
		require.EqualValues(t, 2*requests, replies.Load())
	})
}

// A window cannot grow during an outage, so the sender keeps what does not fit.
func TestASmallWindowOutlastsAnOutage(t *testing.T) {
	const count = 800
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2)
		a, b := c.Node(0), c.Node(1)
		dial(t, a, b)
		var got atomic.Int64
		to, lost := serving(b, func(_ actor.Context, m []byte) { assert.Len(t, m, 16000+int(got.Add(1))) }), causes(a)
		c.Partition(1)
		time.AfterFunc(20*time.Second, c.Heal)
		for i := range count {
			a.System.Root.Send(to, make([]byte, 16001+i))
		}
		time.Sleep(25 * time.Second)
		require.Empty(t, lost)
		require.EqualValues(t, count, got.Load())
	})
}

// jam fills a window through stuck actors, until not even a small message fits.
func jam(t *testing.T, from, to *actorstest.Node) {
	for size := 64 << 10; size >= 16; size /= 4 {
		for sendWithin(10*time.Millisecond, from, serving(to, stuck(t)), size) == nil {
		}
	}
}

func TestControlActorsStayReachable(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	both := func(_ int, c *actors.Config) { c.ControlActors = []string{"health/*"} }
	for name, change := range map[string]func(int, *actors.Config){
		"named by its host":   func(i int, c *actors.Config) { c.ControlActors = [][]string{nil, {"health/*"}}[i] },
		"named by its sender": func(i int, c *actors.Config) { c.ControlActors = [][]string{{"health/a"}, nil}[i] },
		"memory is full":      func(i int, c *actors.Config) { both(i, c); c.MaxMemory = smallWindow },
	} {
		t.Run(name, func(t *testing.T) {
			node := 0
			twoNodes(t, func(c *actors.Config) { change(node, c); node++ }, func(t *testing.T, a, b *actorstest.Node) {
				ids := []string{"gossip", "health/a", "ordinary"}
				for _, id := range ids {
					_, err := b.System.Root.SpawnNamed(actor.PropsFromFunc(onBytes(respond)), id)
					require.NoError(t, err)
				}
				jam(t, a, b)
				jam(t, b, a)
				require.ErrorIs(t, sendWithin(time.Second, a, b.PID("ordinary"), 4<<10), rma.ErrWindowFull)
				for i := range 200 { // many times the reserve
					require.NoError(t, answers(a, b.PID(ids[i%2]), 4<<10), "request %d", i)
				}
			})
		})
	}
}

func TestBudgetSettings(t *testing.T) {
	system := actors.NewSystem()
	for want, cfg := range map[string]actors.Config{
		"MaxMemory is 1048576: must be at least": {MaxMemory: 1 << 20},
		"ControlActors[1]":                       {ControlActors: []string{"a", "*"}},
		"ControlActors is 257 ids":               {ControlActors: make([]string, 257)},
	} {
		_, err := actors.Start(system, cfg)
		require.ErrorIs(t, err, actors.ErrConfig)
		require.ErrorContains(t, err, want)
	}
	for limit, change := range map[uint64]func(*actors.Config){
		actors.DefaultMaxMemory: func(*actors.Config) {},
		4 << 30:                 func(c *actors.Config) { c.Window = 1 << 30 },
		2 << 30:                 func(c *actors.Config) { c.StreamWindow = 128 << 20 },
	} {
		twoNodes(t, change, func(t *testing.T, a, _ *actorstest.Node) { require.Equal(t, limit, a.Snapshot().Memory.Limit) })
	}
}

func TestTheSmallestBudgetTakesTheLargestMessage(t *testing.T) {
	for _, size := range []uint64{100, 64 << 10, 4 << 20} {
		smallest := func(c *actors.Config) { c.MaxMessage, c.Window, c.MaxMemory = size, 0, size*5/4+128<<10 }
		twoNodes(t, smallest, func(t *testing.T, a, b *actorstest.Node) {
			to := serving(b, respond)
			for range 5 {
				require.NoError(t, answers(a, to, int(size)))
			}
		})
	}
}

// connect opens a stream to a service, and returns both ends.
func connect(t *testing.T, from *actorstest.Node, to *actorstest.Node, l net.Listener, service string) (near, far net.Conn) {
	t.Helper()
	near, err := from.Dial(t.Context(), to.Address(), service)
	require.NoError(t, err)
	far, err = l.Accept()
	require.NoError(t, err)
	return near, far
}

func listen(t *testing.T, n *actorstest.Node, service string) net.Listener {
	t.Helper()
	l, err := n.Listen(service)
	require.NoError(t, err)
	return l
}

// stuff writes to a stream that nobody reads, and returns how much it took.
func stuff(t *testing.T, c net.Conn) int {
	t.Helper()
	require.NoError(t, c.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
	n, err := c.Write(make([]byte, 512<<10))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	return n
}

// carry sends size bytes through a stream, and checks them.
func carry(t *testing.T, near, far net.Conn, size int) {
	t.Helper()
	want, got := make([]byte, size), make([]byte, size)
	for i := range want {
		want[i] = byte(i * 7 / 251)
	}
	go func() { _, _ = near.Write(want) }() // a failure shows at the reader
	require.NoError(t, far.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err := io.ReadFull(far, got)
	require.NoError(t, err)
	require.True(t, string(want) == string(got))
}

func TestUnreadStreamsLeaveRoomForOthers(t *testing.T) {
	const streams = 60
	onBudget(t, 2, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		unread, busy := listen(t, server, "unread"), listen(t, server, "busy")
		var ends []net.Conn
		var written []int
		for range streams {
			near, far := connect(t, c.Node(1), server, unread, "unread")
			ends, written = append(ends, far), append(written, stuff(t, near))
			require.NoError(t, near.Close())
		}
		require.Greater(t, written[0], 200<<10, "while memory is plentiful a stream gets its whole window")
		m := server.Memory()
		require.Less(t, m.Streams, uint64(smallBudget/4+streams*4<<10))
		require.Equal(t, "unread", m.Services[0].Name)
		near, far := connect(t, c.Node(1), server, unread, "unread")
		carry(t, near, far, 2<<20)
		near2, far2 := connect(t, c.Node(2), server, busy, "busy")
		carry(t, near2, far2, 2<<20)
		require.NoError(t, answers(c.Node(1), serving(server, respond), 700<<10))

		require.NoError(t, c.Stop(1))
		require.NoError(t, c.Stop(2))
		require.Equal(t, m.Streams, server.Memory().Streams, "they stay in the budget after their session")
		for i, end := range ends {
			rest, err := io.ReadAll(end)
			require.NoError(t, err)
			require.Len(t, rest, written[i])
		}
		require.NoError(t, far.Close())
		require.NoError(t, far2.Close())
		m = server.Memory()
		require.Zero(t, m.Used()+m.Promised)
	})
}

func TestFinishedStreamHoldsOnlyItsUnreadBytes(t *testing.T) {
	onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		l, before := listen(t, server, "short"), server.Memory().Promised
		near, _ := connect(t, c.Node(1), server, l, "short")
		require.NoError(t, errorOf(near.Write([]byte("hello"))))
		require.NoError(t, near.Close())
		time.Sleep(time.Second)
		require.InDelta(t, before, server.Memory().Promised, 1<<10)
	})
}

func TestStreamGetsItsRingWhenAShortageEnds(t *testing.T) {
	onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		l := listen(t, server, "bulk")
		var unread []net.Conn
		for range 80 {
			near, far := connect(t, c.Node(1), server, l, "bulk")
			unread = append(unread, far)
			stuff(t, near)
		}
		near, far := connect(t, c.Node(1), server, l, "bulk")
		puts := func() uint64 {
			before := c.Node(1).Snapshot().Endpoints[0].Completed
			carry(t, near, far, 8<<20)
			return c.Node(1).Snapshot().Endpoints[0].Completed - before
		}
		require.Zero(t, puts())
		for _, end := range unread {
			require.NoError(t, end.Close())
		}
		require.Positive(t, puts())
	})
}

func TestIdleStreamsGiveTheirCreditBack(t *testing.T) {
	onBudget(t, 1, nil, func(t *testing.T, c *actorstest.Cluster, server *actorstest.Node) {
		l := listen(t, server, "bursts")
		var pairs [][2]net.Conn
		for range 20 { // their windows would take more than the whole budget
			near, far := connect(t, c.Node(1), server, l, "bursts")
			carry(t, near, far, 250<<10)
			pairs = append(pairs, [2]net.Conn{near, far})
			time.Sleep(300 * time.Millisecond)
		}
		near, _ := connect(t, c.Node(1), server, l, "bursts")
		require.Greater(t, stuff(t, near), 64<<10)
		for _, p := range pairs {
			carry(t, p[0], p[1], 300<<10)
		}
	})
}

func TestStreamsIgnoreMaxMessage(t *testing.T) {
	twoNodes(t, func(c *actors.Config) { c.MaxMessage = 16 }, func(t *testing.T, a, b *actorstest.Node) {
		near, far := connect(t, a, b, listen(t, b, "upload"), "upload")
		carry(t, near, far, 20_000)
		carry(t, far, near, 10<<20) // long enough for a ring
		require.ErrorIs(t, sendWithin(time.Second, a, b.PID("any"), 17), rma.ErrTooLarge)
	})
}

func TestARefusedStreamNamesItsLimit(t *testing.T) {
	for limit, maxStreams := range map[string]int{"Config.MaxStreams": 3, "accept queue": 0} {
		twoNodes(t, func(c *actors.Config) { c.MaxStreams = maxStreams }, func(t *testing.T, a, b *actorstest.Node) {
			listen(t, b, "lazy")
			var err error
			for err == nil {
				_, err = a.Dial(t.Context(), b.Address(), "lazy")
			}
			require.ErrorIs(t, err, actors.ErrServiceBusy)
			require.ErrorContains(t, err, limit)
			if maxStreams == 0 {
				require.NotContains(t, err.Error(), "MaxStreams")
			}
		})
	}
}

// The times are virtual, so they show the cost of the protocol and not that of this machine. Growing a window takes one round trip.
func TestALonePeerLosesNoThroughput(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const total, rtt = 96 << 20, 40 * time.Millisecond
	loads := map[string]func(t *testing.T, a, b *actorstest.Node){
		"stream": func(t *testing.T, a, b *actorstest.Node) {
			near, far := connect(t, a, b, listen(t, b, "bulk"), "bulk")
			go func() { _, _ = io.CopyN(near, zeros{}, total) }() // a failure shows at the reader
			_, err := io.CopyN(io.Discard, far, total)
			require.NoError(t, err)
		},
	}
	for _, size := range []int{16 << 10, 8 << 20} {
		loads[fmt.Sprint("messages of ", size)] = func(t *testing.T, a, b *actorstest.Node) {
			var pending sync.WaitGroup
			pending.Add(total / size)
			to, m := serving(b, func(actor.Context, []byte) { pending.Done() }), make([]byte, size)
			for range total / size {
				require.NoError(t, a.Send(t.Context(), to, m))
			}
			pending.Wait()
		}
	}
	// These are the times with windows that have their full size from the start.
	for name, c := range map[string]struct {
		rails int
		fixed time.Duration
	}{
		"stream":              {2, 5540 * time.Millisecond},
		"messages of 16384":   {1, 10455 * time.Millisecond}, // when these spill to a second rail depends on the order of goroutines
		"messages of 8388608": {2, 5230 * time.Millisecond},
	} {
		bubble.Test(t, func(t *testing.T) {
			nodes := actorstest.New(t, 2, actorstest.Rails(c.rails), actorstest.Links(rtt/2, 125e6))
			dial(t, nodes.Node(0), nodes.Node(1))
			time.Sleep(time.Second)
			began := time.Now()
			loads[name](t, nodes.Node(0), nodes.Node(1))
			assert.Less(t, time.Since(began), c.fixed+c.fixed/10+rtt, name)
		})
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { return len(b), nil }
