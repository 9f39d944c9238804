package actors

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

// searcher is the first node of a virtual network, and counts its dials. The next node to start gets the address nextHost.
type searcher struct {
	testNode
	network *memoryNetwork
	dials   atomic.Int64
}

const nextHost = "host2-0:7400"

func newSearcher(t *testing.T) *searcher {
	t.Helper()
	network, _ := networks.LoadAndDelete(t) // so that node leaves the transport alone
	defer networks.Store(t, network)
	s := &searcher{network: network.(*memoryNetwork)}
	s.testNode = node(t, func(c *Config) {
		s.network.attach(c)
		c.Transports = []rail.Kind{countedDials{s.network.Kind(), &s.dials}}
	})
	return s
}

type countedDials struct {
	rail.Kind
	count *atomic.Int64
}

func (k countedDials) Dial(ctx context.Context, local, remote string) (rail.Conn, error) {
	k.count.Add(1)
	return k.Kind.Dial(ctx, local, remote)
}

func (s *searcher) wireTo(address string) railtest.Wire { return s.network.Wire(s.Address(), address) }

func (s *searcher) call(ctx context.Context, address string, limit time.Duration) error {
	ctx, done := context.WithTimeout(ctx, limit)
	defer done()
	_, err := s.Ask(ctx, actor.NewPID(address, "echo"), text("request"))
	return err
}

// keepCalling begins a call at each interval, until stop is called.
func (s *searcher) keepCalling(t *testing.T, address string, interval, limit time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	calls.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(interval) {
			calls.Go(func() { _ = s.call(ctx, address, limit) })
		}
	})
	return func() {
		cancel()
		calls.Wait()
	}
}

// absences are the ways in which a host can be missing.
var absences = map[string]func(railtest.Wire){
	"refusing": func(railtest.Wire) {},
	"silent":   func(w railtest.Wire) { w.BlackHole(railtest.Both) },
}

func TestDialsDoNotDependOnTheNumberOfCallers(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, absent := range absences {
		for _, limit := range []time.Duration{50 * time.Millisecond, 2 * time.Second} {
			runVirtually(t, fmt.Sprint(name, "/", limit), func(t *testing.T) {
				s := newSearcher(t)
				absent(s.wireTo(nextHost))
				dials := func(interval time.Duration) int64 {
					s.dials.Store(0)
					defer s.keepCalling(t, nextHost, interval, limit)()
					time.Sleep(3 * time.Second)
					return s.dials.Load()
				}
				few, many := dials(10*time.Millisecond), dials(time.Millisecond)
				require.Positive(t, few)
				require.LessOrEqual(t, many, few*5/4)
			})
		}
	}
}

func TestCallsToSilentHostsDelayNoOtherPeer(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	virtually(t, func(t *testing.T) {
		s, known := newSearcher(t), node(t)
		known.echo(t, "echo")
		require.NoError(t, s.call(t.Context(), known.Address(), time.Second))
		for i := range 40 {
			dead := fmt.Sprintf("dead%d:7400", i)
			s.wireTo(dead).BlackHole(railtest.Both)
			defer s.keepCalling(t, dead, 20*time.Millisecond, 2*time.Second)()
		}
		time.Sleep(3 * time.Second)
		fresh := node(t)
		fresh.echo(t, "echo")
		require.NoError(t, s.call(t.Context(), fresh.Address(), 50*time.Millisecond), "a new peer")
		s.wireTo(known.Address()).Reset()
		require.NoError(t, s.call(t.Context(), known.Address(), 500*time.Millisecond), "a session that was reset")
	})
}

// The search's failures and its backoff are older than the new call, and the others must not sleep on either.
func TestANewCallFindsAPeerThatHasReturned(t *testing.T) {
	for name, absent := range absences {
		runVirtually(t, name, func(t *testing.T) {
			s := newSearcher(t)
			absent(s.wireTo(nextHost))
			var older sync.WaitGroup
			for range 20 {
				older.Go(func() { assert.NoError(t, s.call(t.Context(), nextHost, 20*time.Second)) })
			}
			time.Sleep(5500 * time.Millisecond)
			node(t).echo(t, "echo")
			s.wireTo(nextHost).Heal()
			began := time.Now()
			require.NoError(t, s.call(FailFast(t.Context()), nextHost, time.Second))
			older.Wait()
			require.Less(t, time.Since(began), 10*time.Millisecond)
		})
	}
}

// The search for that peer is one of a thousand that wait at the gate.
func TestANewCallDoesNotWaitBehindOldSearches(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newSearcher(t)
		ctx, cancel := context.WithCancel(t.Context())
		var older sync.WaitGroup
		defer older.Wait()
		defer cancel()
		for i := range 1000 {
			address := fmt.Sprintf("host%d-0:7400", 2+i)
			s.wireTo(address).BlackHole(railtest.Both)
			older.Go(func() { _ = s.call(ctx, address, time.Minute) })
		}
		time.Sleep(12 * time.Second)
		for range 5 {
			back := node(t)
			back.echo(t, "echo")
			s.wireTo(back.Address()).Heal()
			require.NoError(t, s.call(ctx, back.Address(), 300*time.Millisecond))
		}
	})
}

func TestPatientCallersDoNotSlowThoseThatFailFast(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newSearcher(t)
		defer s.keepCalling(t, nextHost, 5*time.Millisecond, time.Second)()
		time.Sleep(time.Second)
		began := time.Now()
		for range 100 {
			err := s.call(FailFast(t.Context()), nextHost, time.Second)
			require.ErrorIs(t, err, rma.ErrNoRoute)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
		}
		require.Zero(t, time.Since(began))
	})
}

func TestEachWaiterOfASearchKeepsItsOwnDeadline(t *testing.T) {
	virtually(t, func(t *testing.T) {
		s := newSearcher(t)
		node(t).echo(t, "echo")
		s.wireTo(nextHost).Delay(railtest.Both, 150*time.Millisecond)
		var hasty sync.WaitGroup
		hasty.Go(func() {
			err := s.call(t.Context(), nextHost, 100*time.Millisecond)
			assert.ErrorIs(t, err, context.DeadlineExceeded)
			assert.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		})
		time.Sleep(time.Millisecond)
		require.NoError(t, s.call(t.Context(), nextHost, 5*time.Second))
		hasty.Wait()
	})
}
