package actors_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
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
)

func TestWaitingSendersHoldNoCopyOfTheirSlice(t *testing.T) {
	const senders, size = 300, 1 << 20
	for name, send := range map[string]func(context.Context, *actorstest.Node, *actor.PID, []byte){
		"Ask":  func(ctx context.Context, n *actorstest.Node, to *actor.PID, b []byte) { _, _ = n.Ask(ctx, to, b) },
		"Send": func(ctx context.Context, n *actorstest.Node, to *actor.PID, b []byte) { _ = n.Send(ctx, to, b) },
		"plain Send": func(_ context.Context, n *actorstest.Node, to *actor.PID, b []byte) {
			n.System.Root.Send(copyOf(to), b)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, func(c *actors.Config) { c.Window, c.MaxMessage = 8<<20, 4<<20 }, func(t *testing.T, c *actorstest.Cluster) {
				to, ctx, data, before := serving(c.Node(1), stuck(t)), within(t, 2*time.Second), make([]byte, size), heapInUse()
				var all sync.WaitGroup
				for range senders {
					all.Go(func() { send(ctx, c.Node(0), to, data) })
				}
				time.Sleep(time.Second)
				assert.Less(t, heapInUse()-before, senders*size/4)
				all.Wait()
			})
		})
	}
}

// Each sender fills its slice with one value, and with another as soon as the send has returned. Deadlines, cuts and a crash end the sends
// at any point of their way.
func TestSliceMayBeReusedHoweverItsSendEnds(t *testing.T) {
	first := testenv.Seed(t)
	for seed := first; seed < first+4; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { reuseSlices(t, seed) })
		})
	}
}

func reuseSlices(t *testing.T, seed uint64) {
	const sent, reused = 1, 2
	c := actorstest.New(t, 2, actorstest.Links(time.Millisecond, 20e6), actorstest.Configure(func(_ int, cfg *actors.Config) {
		cfg.Window, cfg.MaxMessage = 4<<20, 1<<20
	}))
	var kept []func() bool // checked at the end, when each slice has been reused
	var mu sync.Mutex
	keep := func(count *atomic.Int64, b []byte) {
		mu.Lock()
		defer mu.Unlock()
		kept = append(kept, func() bool { return bytes.Count(b, []byte{sent}) == len(b) })
		count.Add(1)
	}
	var arrived, reported atomic.Int64
	c.Node(0).System.EventStream.Subscribe(func(event any) {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			if b, large := dead.Message.([]byte); large && len(b) > 1 {
				keep(&reported, b)
			}
		}
	})
	to := serving(c.Node(1), func(c actor.Context, b []byte) {
		if keep(&arrived, b); c.Sender() != nil {
			c.Respond([]byte{0})
		}
	})
	var all sync.WaitGroup
	for i := range uint64(12) {
		r, data := rand.New(rand.NewPCG(seed, i)), make([]byte, 40<<10+i<<15)
		all.Go(func() {
			for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
				copy(data, bytes.Repeat([]byte{sent}, len(data)))
				ctx := within(t, time.Duration(1+r.IntN(200))*time.Millisecond)
				if i%3 == 0 {
					_ = c.Node(0).Send(ctx, to, data)
				} else {
					_, _ = c.Node(0).Ask(ctx, to, data)
				}
				copy(data, bytes.Repeat([]byte{reused}, len(data)))
			}
		})
	}
	for _, fault := range []func(){func() { c.Cut(1, 0) }, c.Heal, func() { c.Partition(1) }, c.Heal, func() { c.Kill(1); c.Restart(1) }} {
		time.Sleep(150 * time.Millisecond)
		fault()
	}
	all.Wait()
	time.Sleep(time.Minute)
	mu.Lock()
	defer mu.Unlock()
	require.Positive(t, arrived.Load())
	require.Positive(t, reported.Load())
	for _, intact := range kept {
		require.True(t, intact())
	}
}
