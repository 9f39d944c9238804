package actors_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// addressSite starts nodes at addresses that a test chooses, so that an address can pass from one node to another.
type addressSite struct {
	t *testing.T
	*railtest.Network
}

func onAddressSite(t *testing.T, test func(t *testing.T, s addressSite)) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // for protoactor's timers
		test(t, addressSite{t, railtest.NewNetwork()})
	})
}

// try starts a node with a rail at each address. The first is its own.
func (s addressSite) try(cfg actors.Config, addresses ...string) (*actors.Node, error) {
	cfg.Transports = []rail.Kind{s.Kind()}
	cfg.Logger = zap.NewNop()
	for _, address := range addresses {
		cfg.Rails = append(cfg.Rails, rail.Binding{Kind: railtest.KindPipe, Address: address})
	}
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	n, err := actors.Start(actors.NewSystem(quiet), cfg)
	if err == nil {
		s.t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	}
	return n, err
}

// start starts a node whose actor "store" calls handle.
func (s addressSite) start(handle func(actor.Context, []byte), addresses ...string) *actors.Node {
	n, err := s.try(actors.Config{Setup: func(n *actors.Node) error {
		return errorOf(n.ActorSystem().Root.SpawnNamed(actor.PropsFromFunc(onBytes(handle)), "store"))
	}}, addresses...)
	require.NoError(s.t, err)
	return n
}

func countInto(n *atomic.Int64) func(actor.Context, []byte) {
	return func(actor.Context, []byte) { n.Add(1) }
}

func countUndelivered(n *actors.Node) *atomic.Int64 {
	count := new(atomic.Int64)
	n.ActorSystem().EventStream.Subscribe(func(event any) {
		if _, ok := event.(*actors.MessageUndelivered); ok {
			count.Add(1)
		}
	})
	return count
}

func TestMessagesAreCarriedOnlyToTheAddressThatTheyWereSentTo(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const writes = 24
	for name, k := range map[string]struct {
		also    string // the ID of a further target, at the first primary's own address
		carried bool
	}{
		"one address":                   {"", true},
		"a generated ID at another one": {"$1", true},
		"two addresses":                 {"other", false},
	} {
		t.Run(name, func(t *testing.T) {
			onAddressSite(t, func(t *testing.T, s addressSite) {
				var atPrimary, atStandby atomic.Int64
				s.Limit("client:1", 10<<20, 0)
				client := s.start(respond, "client:1")
				reported := countUndelivered(client)
				primary := s.start(countInto(&atPrimary), "host0:1", "service:1")
				require.NoError(t, errorOf(client.Connect(t.Context(), "host0:1")))
				if k.also != "" {
					require.NoError(t, client.Send(t.Context(), actor.NewPID("host0:1", k.also), []byte{0}))
				}
				for i := range writes {
					require.NoError(t, client.Send(t.Context(), actor.NewPID("service:1", "store"), distinct(1<<20, 0, i)))
				}
				for i := range 2 { // the address moves twice, and each former holder returns without it
					time.Sleep(450 * time.Millisecond)
					require.NoError(t, primary.Shutdown(t.Context()))
					s.start(countInto(&atStandby), fmt.Sprintf("host%d:1", i))
					time.Sleep(time.Duration(i) * 3 * time.Second) // the second time, only the standby answers for a while
					primary = s.start(countInto(&atPrimary), fmt.Sprintf("host%d:1", i+1), "service:1")
				}
				time.Sleep(time.Minute)
				require.Zero(t, atStandby.Load())
				require.EqualValues(t, writes, atPrimary.Load()+reported.Load())
				require.Equal(t, k.carried, reported.Load() == 0, "%d were reported", reported.Load())
			})
		})
	}
}

func TestMessagesForASpawnedActorAreReportedWhenItsSessionEnds(t *testing.T) {
	const jobs = 12
	for _, name := range []string{"", "worker7"} {
		var done atomic.Int64
		kinds := func(c *actors.Config) {
			roomForTransfers(c)
			c.Kinds = map[string]*actor.Props{"worker": actor.PropsFromFunc(onBytes(countInto(&done)))}
		}
		onCluster(t, 2, kinds, func(t *testing.T, c *actorstest.Cluster) {
			lost := causes(c.Node(0))
			worker, err := c.Node(0).Spawn(t.Context(), c.Node(1).Address(), "worker")
			if name != "" {
				worker, err = c.Node(0).SpawnNamed(t.Context(), c.Node(1).Address(), name, "worker")
			}
			require.NoError(t, err)
			c.Limit(1, 0, 2<<20)
			for i := range jobs {
				c.Node(0).System.Root.Send(worker, distinct(1<<20, 0, i))
			}
			time.Sleep(600 * time.Millisecond)
			require.NoError(t, c.Stop(1))
			c.Restart(1)
			time.Sleep(time.Second)
			require.Less(t, done.Load(), int64(jobs/2))
			require.GreaterOrEqual(t, len(lost)+int(done.Load()), jobs-1, "only a job that arrives as its worker stops may be missing")
			requireNotRun(t, <-lost, rma.ErrEndpointDown)
		})
	}
}

func TestCarriedMessagesStayWithinTheBudget(t *testing.T) {
	const readers, parts, size = 30, 8, 256 << 10
	onAddressSite(t, func(t *testing.T, s addressSite) {
		const window, memory = 4 << 20, 32 << 20 // messages that have not left may take half of the memory
		archive, err := s.try(actors.Config{Window: window, MaxMessage: size + 1024, MaxMemory: memory}, "archive:1")
		require.NoError(t, err)
		reported := countUndelivered(archive)
		var got atomic.Int64
		for i := range readers {
			address := fmt.Sprintf("reader%d:1", i)
			s.Limit(address, 0, 1<<20)
			reader := s.start(countInto(&got), address)
			require.NoError(t, errorOf(archive.Connect(t.Context(), address)))
			for part := range parts {
				require.NoError(t, archive.Send(t.Context(), actor.NewPID(address, "store"), distinct(size, i, part)))
			}
			time.Sleep(100 * time.Millisecond)
			require.NoError(t, reader.Shutdown(t.Context()))
		}
		time.Sleep(time.Second)
		held := readers*parts - got.Load() - reported.Load()
		require.Greater(t, held, int64(parts))
		require.LessOrEqual(t, held*size, int64(memory/2))
		time.Sleep(2 * actors.DefaultOutageLimit)
		require.EqualValues(t, readers*parts, got.Load()+reported.Load())
	})
}

func TestAnswerForAnEarlierProcessDoesNotJoinOneInItsSetup(t *testing.T) {
	const results = 10
	onAddressSite(t, func(t *testing.T, s addressSite) {
		var collected atomic.Int64
		s.start(after(2*time.Second), "registry:1")
		worker := s.start(after(2*time.Second), "worker:1")
		collector := s.start(countInto(&collected), "collector:1")
		require.Error(t, errorOf(collector.Ask(within(t, 100*time.Millisecond), actor.NewPID("worker:1", "store"), []byte{0})))
		require.NoError(t, collector.Shutdown(t.Context()))
		time.Sleep(100 * time.Millisecond)
		for range results {
			require.NoError(t, worker.Send(t.Context(), actor.NewPID("collector:1", "store"), []byte{1}))
		}
		time.Sleep(3 * time.Second)
		errTaken := errors.New("the lease is taken")
		_, err := s.try(actors.Config{Setup: func(n *actors.Node) error {
			return errors.Join(errorOf(n.Ask(t.Context(), actor.NewPID("registry:1", "store"), []byte{0})), errTaken)
		}}, "collector:1")
		require.ErrorIs(t, err, errTaken)
		s.start(countInto(&collected), "collector:1")
		time.Sleep(10 * time.Second)
		require.EqualValues(t, results, collected.Load())
	})
}

// The result depends on the order of goroutines, so each start time is tried several times.
func TestFlushCoversMessagesThatWereSentBeforeTheConnectionToALeavingNode(t *testing.T) {
	for run := range 24 {
		onNodes(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
			collector, job := c.Node(0), c.Node(1)
			var got atomic.Int64
			serveAs(t, collector, "results", countInto(&got))
			serveAs(t, collector, "query", after(time.Second))
			reported := countUndelivered(job.Node)
			go func() { _, _ = c.Node(2).Ask(t.Context(), collector.PID("query"), []byte{0}) }()
			time.Sleep(200 * time.Millisecond)
			go func() { _ = collector.Shutdown(t.Context()) }()
			time.Sleep(time.Duration([]int{50, 50, 50, 780, 800, 810}[run%6]) * time.Millisecond)
			require.NoError(t, job.Send(t.Context(), collector.PID("results"), []byte{1}))
			e, err := job.Connect(within(t, 2*time.Second), collector.Address())
			if err == nil && e.Flush(t.Context()) == nil {
				time.Sleep(time.Microsecond) // for the actor
				require.EqualValues(t, 1, got.Load()+reported.Load())
			} else {
				require.GreaterOrEqual(t, run%6, 3, "the drain lasts long enough for the first jobs")
			}
			time.Sleep(2 * time.Second)
		})
	}
}
