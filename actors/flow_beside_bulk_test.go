package actors_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// floodCase is a flood of messages from node 0 to node 1. It runs on the fake clock, so its figures follow from the protocol alone.
type floodCase struct {
	rails, rate   int // rate is that of each rail, in bytes per second
	size, targets int
	trip          time.Duration
	queueing      time.Duration // the most that a request may take beyond trip
}

// start begins the flood, and returns the count of its bytes that have arrived.
func (f floodCase) start(t *testing.T, c *actorstest.Cluster) *atomic.Int64 {
	var arrived atomic.Int64
	var senders sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	sink := actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.BytesValue); ok {
			arrived.Add(int64(len(m.Value)))
		}
	})
	for i := range f.targets {
		to, err := c.Node(1).System.Root.SpawnNamed(sink, "sink"+strconv.Itoa(i))
		require.NoError(t, err)
		to, message := actor.NewPID(to.Address, to.Id), wrapperspb.Bytes(make([]byte, f.size))
		senders.Go(func() {
			for ctx.Err() == nil && assert.NoError(t, c.Node(0).Send(context.Background(), to, message)) {
			}
		})
	}
	t.Cleanup(func() {
		stop()
		senders.Wait()
	})
	return &arrived
}

// measure asks four actors in turn for d, and returns the 80th percentile of the round trips.
func (floodCase) measure(t *testing.T, c *actorstest.Cluster, d time.Duration) time.Duration {
	var took []time.Duration
	for start := time.Now(); time.Since(start) < d; time.Sleep(d / 40) {
		began, to := time.Now(), actor.NewPID(c.Address(1, 0), "echo"+strconv.Itoa(len(took)%4))
		_, err := c.Node(0).Ask(t.Context(), to, wrapperspb.String("ping"))
		require.NoError(t, err)
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took[len(took)*8/10]
}

func (f floodCase) run(t *testing.T) {
	c := actorstest.New(t, 2, actorstest.Rails(f.rails), actorstest.Links(f.trip/2, f.rate))
	for i := range 4 {
		_, err := c.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
				ctx.Respond(m)
			}
		}), "echo"+strconv.Itoa(i))
		require.NoError(t, err)
	}
	arrived, period := f.start(t, c), time.Duration(12e6/float64(f.rate)*float64(time.Second))
	f.measure(t, c, 2*period)
	start, before := time.Now(), arrived.Load()
	latency := f.measure(t, c, period)
	share := float64(arrived.Load()-before) / time.Since(start).Seconds() / float64(f.rails*f.rate)
	t.Logf("requests take %v, and the flood gets %.2f of the rails", latency, share)
	assert.Less(t, latency, f.trip+f.queueing)
	assert.Greater(t, share, 0.85)
}

// Requests wait behind little of a flood of messages to other actors, and the flood still fills the rails.
func TestRequestsPassAFloodOfMessages(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const lan = 200 * time.Microsecond
	for _, f := range []floodCase{
		{rails: 2, rate: 125e6, size: 32_000, targets: 1, trip: lan, queueing: 2500 * time.Microsecond},
		{rails: 2, rate: 125e6, size: 4000, targets: 4, trip: lan, queueing: 2500 * time.Microsecond},
		{rails: 3, rate: 25e6, size: 2000, targets: 2, trip: 4 * time.Millisecond, queueing: 9 * time.Millisecond},
		{rails: 2, rate: 4e6, size: 8000, targets: 1, trip: 40 * time.Millisecond, queueing: 60 * time.Millisecond},
		// One rail has one channel, so requests also wait for the megabyte by which senders may be ahead.
		{rails: 1, rate: 125e6, size: 32_000, targets: 1, trip: lan, queueing: 9 * time.Millisecond},
	} {
		t.Run(fmt.Sprintf("%+v", f), func(t *testing.T) { bubble.Test(t, f.run) })
	}
}

// dialServed returns a stream from node 0 to node 1, whose other end serve handles.
func dialServed(t *testing.T, c *actorstest.Cluster, service string, serve func(net.Conn)) net.Conn {
	l, err := c.Node(1).Listen(service)
	require.NoError(t, err)
	go func() {
		if conn, err := l.Accept(); err == nil {
			serve(conn)
		}
	}()
	conn, err := c.Node(0).Dial(t.Context(), c.Address(1, 0), service)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// inFlightTime returns how long the rails from node 0 to node 1 need, on average, for what they have in flight.
func inFlightTime(t *testing.T, c *actorstest.Cluster, rate int, each func()) time.Duration {
	const samples = 20
	peer, err := c.Node(0).Connect(t.Context(), c.Address(1, 0))
	require.NoError(t, err)
	var bytes uint64
	for range samples {
		each()
		time.Sleep(10 * time.Millisecond)
		for _, r := range peer.Rails() {
			bytes += r.BytesInFlight
		}
	}
	return time.Duration(float64(bytes) / samples / float64(2*rate) * float64(time.Second))
}

// Small writes to a stream are requests too. The small pieces of another stream's large writes are not: short queues cost CPU.
func TestOnlySmallWritesShortenAStreamsQueues(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const rate = 25e6
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Links(100*time.Microsecond, rate))
		bulk := dialServed(t, c, "bulk", func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
		echo := dialServed(t, c, "echo", func(conn net.Conn) { _, _ = io.Copy(conn, conn) })
		go func() {
			for data, err := make([]byte, 33_000), error(nil); err == nil; {
				_, err = bulk.Write(data)
			}
		}()
		time.Sleep(1200 * time.Millisecond)
		assert.Greater(t, inFlightTime(t, c, rate, func() {}), 4*time.Millisecond)

		request := func() {
			_, err := echo.Write([]byte{1})
			require.NoError(t, err)
			_, err = echo.Read(make([]byte, 1))
			require.NoError(t, err)
		}
		inFlightTime(t, c, rate, request)
		assert.Less(t, inFlightTime(t, c, rate, request), 2*time.Millisecond)
	})
}

func TestSaturatedStreamsKeepLongQueues(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const rate = 50e6
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Links(100*time.Microsecond, rate),
			actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.StreamWindow = 512 << 10 }))
		for i := range 8 {
			bulk := dialServed(t, c, strconv.Itoa(i), func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
			go func() {
				for data, err := make([]byte, 32<<10), error(nil); err == nil; {
					_, err = bulk.Write(data)
				}
			}()
		}
		time.Sleep(1500 * time.Millisecond)
		assert.Greater(t, inFlightTime(t, c, rate, func() {}), 4*time.Millisecond)
	})
}
