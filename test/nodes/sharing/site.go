package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/endpoint"
	"railyard/rail"
	"railyard/rail/railtest"
)

// site is two nodes. All payloads go from source to target.
type site struct {
	t              *testing.T
	ctx            context.Context
	cancel         context.CancelFunc
	source, target *actorstest.Node
	inbound        *endpoint.Endpoint
	workers        sync.WaitGroup
	streams        int
}

// links describes the rails between the two nodes. They have totalRate together.
type links struct {
	rails  int
	delay  time.Duration
	buffer int // the bytes that one direction of a connection holds
}

// tunedBuffer is so large that only the session limits what is in flight.
const tunedBuffer = 64 << 20

func randomLinks(r *rand.Rand, buffer int) links {
	return links{rails: 1 + r.IntN(3), delay: time.Duration(25+r.IntN(200)) * time.Microsecond, buffer: buffer}
}

func (l links) String() string {
	return fmt.Sprintf("%d rails of %v with buffers of %d KiB", l.rails, l.delay, l.buffer>>10)
}

func newSite(t *testing.T, l links) *site {
	s := &site{t: t}
	s.ctx, s.cancel = context.WithTimeout(t.Context(), time.Minute)
	network := railtest.NewNetwork(railtest.Buffer(l.buffer)) // a cluster's own has buffers of a fixed size
	cluster := actorstest.New(t, 2, actorstest.Rails(l.rails), actorstest.Configure(func(_ int, cfg *actors.Config) {
		cfg.Transports = []rail.Kind{network.Kind()}
		cfg.Serializers = []actors.Serializer{slowCodec{s.ctx.Done()}}
	}))
	for from := range l.rails {
		for to := range l.rails {
			wire := network.Wire(cluster.Address(0, from), cluster.Address(1, to))
			wire.Delay(railtest.Both, l.delay)
			wire.Slow(railtest.Both, int(totalRate)/l.rails)
		}
	}
	s.source = cluster.Node(0)
	s.target = cluster.Node(1)
	var err error
	s.inbound, err = s.target.Connect(s.ctx, s.source.Address())
	require.NoError(t, err)
	time.Sleep(time.Second)
	return s
}

func (s *site) stop() {
	s.cancel()
	s.workers.Wait()
}

// repeat runs a transfer from so many goroutines until the site stops, and counts how often it ends.
func (s *site) repeat(once transfer, depth int) *atomic.Int64 {
	count := new(atomic.Int64)
	for range depth {
		s.workers.Go(func() {
			err := once()
			for ; err == nil; err = once() {
				count.Add(1)
			}
			if s.ctx.Err() == nil {
				s.t.Error(err)
			}
		})
	}
	return count
}

// time returns how long a transfer takes, over a few tries. The median is of the later ones, when the queues have adjusted.
func (s *site) time(once transfer) (median, worst time.Duration) {
	took := make([]time.Duration, 11)
	for i := range took {
		time.Sleep(time.Duration(i) * 700 * time.Microsecond)
		start := time.Now()
		require.NoError(s.t, once())
		took[i] = time.Since(start)
	}
	later := slices.Sorted(slices.Values(took[len(took)/2+1:]))
	return later[len(later)/2], slices.Max(took)
}

// load waits for a period, and returns the part of totalRate that has arrived in it.
func (s *site) load(period time.Duration) float64 {
	before := s.inbound.Stats().BytesIn
	time.Sleep(period)
	return float64(s.inbound.Stats().BytesIn-before) / period.Seconds() / totalRate
}

// turns starts equal transfers together, each to a receiver of its own, and returns figures.turns.
func (s *site) turns(k kind) float64 {
	const count = 8
	start := time.Now()
	var sum atomic.Int64
	for range count {
		once := k.open(s, 2<<20)
		s.workers.Go(func() {
			assert.NoError(s.t, once())
			sum.Add(int64(time.Since(start)))
		})
	}
	s.workers.Wait()
	return float64(sum.Load()) / count / float64(time.Since(start))
}
