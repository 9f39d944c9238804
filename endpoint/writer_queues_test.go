package endpoint

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
)

// These tests run on the fake clock, so their rates and latencies follow from the protocol alone.

// mixedLoad keeps large puts in flight from a to b, and measures small operations beside them.
type mixedLoad struct {
	bd    *bed
	page  rma.Key
	bytes atomic.Int64
}

// shape gives every in-memory cable a rate in bytes per second and a round trip.
func (bd *bed) shape(rate int, trip time.Duration) {
	for _, c := range bd.cables {
		c.Slow(bothWays, rate)
		c.(*pipeWire).Delay(bothWays, trip/2)
	}
}

func startMixedLoad(t *testing.T, bd *bed, size int, opts ...rma.Option) *mixedLoad {
	m := &mixedLoad{bd: bd, page: bd.b.register(t, 4<<10, rma.RemoteWrite|rma.RemoteRead).Key()}
	ctx, stop := context.WithCancel(context.Background())
	var putters sync.WaitGroup
	for range 32 {
		key, data := bd.b.register(t, size, rma.RemoteWrite).Key(), make([]byte, size)
		putters.Go(func() {
			for ctx.Err() == nil && assert.NoError(t, bd.ab.Put(context.Background(), key, 0, data, opts...)) {
				m.bytes.Add(int64(size))
			}
		})
	}
	t.Cleanup(func() {
		stop()
		putters.Wait()
	})
	return m
}

// measure alternates between puts and gets of a page for d. It returns their 90th percentile, and the large puts' bytes per second.
func (m *mixedLoad) measure(d time.Duration) (latency time.Duration, rate float64) {
	e, page := m.bd.ab, make([]byte, 4<<10)
	start, before := time.Now(), m.bytes.Load()
	var took []time.Duration
	for time.Since(start) < d {
		call, began := e.Put, time.Now()
		if len(took)%2 == 1 {
			call = e.Get
		}
		require.NoError(m.bd.t, call(context.Background(), m.page, 0, page))
		took = append(took, time.Since(began))
		time.Sleep(d / 30)
	}
	slices.Sort(took)
	return took[len(took)*9/10], float64(m.bytes.Load()-before) / time.Since(start).Seconds()
}

// Small operations wait behind little bulk, and the bulk still fills the rails, however long or slow they are.
func TestQueuesAreShortAndRailsFull(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, c := range []struct {
		rate           int
		trip, queueing time.Duration
		opts           []rma.Option
	}{
		{rate: 125e6, trip: 200 * time.Microsecond, queueing: 2 * time.Millisecond},
		{rate: 125e6, trip: 200 * time.Microsecond, queueing: 2 * time.Millisecond, opts: []rma.Option{rma.Unhurried()}},
		{rate: 25e6, trip: 4 * time.Millisecond, queueing: 6 * time.Millisecond},
		{rate: 4e6, trip: 40 * time.Millisecond, queueing: 40 * time.Millisecond},
		{rate: 1e6, trip: time.Millisecond, queueing: 35 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%d MB/s, %v, %d options", c.rate/1e6, c.trip, len(c.opts)), func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				// A connection would take a delay that is added later for a queue of Acks, for longer than this test runs.
				bd := virtualBed(t, bedSpec{prepare: func(bd *bed) { bd.shape(c.rate, c.trip) }})
				load, period := startMixedLoad(t, bd, 64<<10, c.opts...), time.Duration(12e6/float64(c.rate)*float64(time.Second))
				load.measure(period)
				latency, rate := load.measure(period)
				assert.Less(t, latency, c.trip+c.queueing)
				assert.Greater(t, rate, 1.9*float64(c.rate))
				assert.Empty(t, bd.a.events.of(rail.RailSuspect))
			})
		})
	}
}

// Acks that are delayed by something else, such as another flow's queue, must not make a rail send less and less.
func TestRailStaysFullWhenItsDelayChanges(t *testing.T) {
	const rate, short = 25e6, 200 * time.Microsecond
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{rails: 1})
		bd.shape(rate, short)
		load := startMixedLoad(t, bd, 64<<10)
		load.measure(200 * time.Millisecond)

		bd.shape(rate, 10*time.Millisecond)
		load.measure(time.Second)
		_, got := load.measure(300 * time.Millisecond)
		assert.Greater(t, got, 0.9*rate)

		bd.shape(rate, short)
		load.measure(1500 * time.Millisecond)
		latency, _ := load.measure(200 * time.Millisecond)
		assert.Less(t, latency, 3*time.Millisecond, "the queue is short again")
	})
}

// A stream's first bytes are messages, and its window keeps its puts below the limit of a rail whose rate is known by then.
func TestQueuesAreShortBehindBulkThatNeverFillsARail(t *testing.T) {
	const rate, trip = 125e6, 200 * time.Microsecond
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{})
		bd.shape(rate, trip)
		key, data := bd.b.register(t, 1000*16<<10, rma.RemoteWrite).Key(), make([]byte, 16<<10)
		for i := range uint64(1000) {
			bd.ab.StartPut(key, i*16<<10, data)
		}
		require.NoError(t, bd.ab.Flush(t.Context()))
		load := startMixedLoad(t, bd, 64<<10)
		load.measure(100 * time.Millisecond)
		latency, got := load.measure(100 * time.Millisecond)
		assert.Less(t, latency, trip+2*time.Millisecond)
		assert.Greater(t, got, 1.9*rate)
	})
}
