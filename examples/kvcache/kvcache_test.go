package main

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// The nodes of a site.
const (
	firstPrefiller = iota
	secondPrefiller
	decoderNode
	clientNode
)

// site is the whole service in virtual time. It keeps the roles of all processes that have run.
type site struct {
	*actorstest.Cluster
	prefillers []*prefiller
	decoders   []*decoder
	client     *client
}

func onSite(t *testing.T, test func(*testing.T, *site)) {
	bubble.Test(t, func(t *testing.T) {
		s := &site{client: &client{decoder: "node2-rail0:7400"}}
		s.Cluster = actorstest.New(t, 4, actorstest.Links(500*time.Microsecond, 50<<20), actorstest.Configure(func(node int, cfg *actors.Config) {
			switch node {
			case decoderNode:
				s.decoders = append(s.decoders, &decoder{prefillers: []string{"node0-rail0:7400", "node1-rail0:7400"}})
				configure(cfg, s.decoders[len(s.decoders)-1])
			case clientNode:
				configure(cfg, s.client)
			default:
				s.prefillers = append(s.prefillers, new(prefiller))
				configure(cfg, s.prefillers[len(s.prefillers)-1])
			}
		}))
		test(t, s)
	})
}

func (s *site) ask(ctx context.Context, p prompt) error {
	_, err := s.Node(clientNode).Ask(ctx, actor.NewPID(s.client.decoder, "decode"), p)
	return err
}

func TestAnswersStayRightWhileWorkersComeAndGo(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onSite(t, func(t *testing.T, s *site) {
		running, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		load.Go(func() { s.client.run(running) })
		defer load.Wait()
		defer stop()
		serves := func(after string) {
			want := s.client.right.Load() + 5*users
			for began := time.Now(); s.client.right.Load() < want; time.Sleep(10 * time.Millisecond) {
				require.Less(t, time.Since(began), 3*time.Second, "too few answers after %s", after)
			}
		}
		serves("the start")
		s.Cut(decoderNode, 1)
		serves("a cut")
		s.Heal()
		s.Kill(firstPrefiller)
		serves("a kill")
		for _, node := range []int{firstPrefiller, secondPrefiller, decoderNode} {
			if node != firstPrefiller {
				require.NoError(t, s.Stop(node))
			}
			s.Restart(node)
			serves("a restart")
		}
		stop()
		time.Sleep(time.Second)

		t.Log(s.client.report())
		require.Zero(t, s.client.wrong.Load())
		require.Positive(t, s.client.canceled.Load())
		require.LessOrEqual(t, s.client.failed.Load(), int64(users), "only calls that cross the announcement of a shutdown fail")
		for _, d := range s.decoders {
			require.Zero(t, d.pool.Stats().Buffers, d.report())
		}
		for _, p := range s.prefillers[1:] { // the first was killed
			require.Zero(t, p.unknown.Load(), p.report())
		}
	})
}

func TestCancelReachesThePrefillWorker(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		require.NoError(t, s.ask(t.Context(), prompt{Blocks: 1}))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(maxBlocks*prefillTime/2, cancel)
		require.ErrorIs(t, s.ask(ctx, prompt{Blocks: maxBlocks}), context.Canceled)
		time.Sleep(2 * time.Millisecond)
		require.Equal(t, "answered=1 abandoned=1 retried=0 leases=0", s.decoders[0].report())
		require.Equal(t, "filled=1 stopped=1 unknown=0", s.prefillers[0].report())
	})
}

func TestBlocksOfACrashedClientAreReleased(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		require.NoError(t, s.ask(t.Context(), prompt{Blocks: 1}))
		s.Separate(decoderNode, firstPrefiller) // the next request cannot finish
		go func() { _ = s.ask(context.Background(), prompt{Blocks: maxBlocks}) }()
		time.Sleep(time.Second)
		require.Equal(t, maxBlocks, s.decoders[0].pool.Stats().Buffers)
		s.Kill(clientNode)
		time.Sleep(2 * time.Second)
		require.Zero(t, s.decoders[0].pool.Stats().Buffers)
	})
}

func TestFullCacheRefusesAtOnce(t *testing.T) {
	onSite(t, func(t *testing.T, s *site) {
		const requests = cacheBlocks/maxBlocks + 1
		results := make(chan error)
		for range requests {
			go func() { results <- s.ask(t.Context(), prompt{Blocks: maxBlocks}) }()
		}
		require.ErrorIs(t, <-results, errBusy)
		for range requests - 1 {
			require.NoError(t, <-results)
		}
		require.ErrorContains(t, s.ask(t.Context(), prompt{Blocks: -1}), errLength.Error())
	})
}
