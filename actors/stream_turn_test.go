package actors_test

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// busyStreams keeps streams between two nodes full, over rails of 10 MB/s.
type busyStreams struct {
	t        *testing.T
	cluster  *actorstest.Cluster
	listener net.Listener
	written  atomic.Int64
	read     [64]atomic.Int64
}

func withBusyStreams(t *testing.T, window uint64, test func(*testing.T, *busyStreams)) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Links(time.Millisecond, 10e6),
			actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.StreamWindow = window }))
		l, err := c.Node(1).Listen("busy")
		require.NoError(t, err)
		b := &busyStreams{t: t, cluster: c, listener: l}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		var from, to [len(b.read)]net.Conn
		for i := range b.read {
			from[i], to[i] = b.open()
		}
		for i := range b.read {
			running.Go(func() { repeatIO(from[i].Write, &b.written) })
			running.Go(func() { repeatIO(to[i].Read, &b.read[i]) })
		}
		test(t, b)
	})
}

func repeatIO(transfer func([]byte) (int, error), count *atomic.Int64) {
	for data := make([]byte, 32<<10); ; {
		n, err := transfer(data)
		if count.Add(int64(n)); err != nil {
			return
		}
	}
}

func (b *busyStreams) open() (from, to net.Conn) {
	from, err := b.cluster.Node(0).Dial(b.t.Context(), b.cluster.Node(1).Address(), "busy")
	require.NoError(b.t, err)
	to, err = b.listener.Accept()
	require.NoError(b.t, err)
	b.t.Cleanup(func() { _, _ = from.Close(), to.Close() })
	return from, to
}

func TestBusyStreamsDoNotOutrunTheRails(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	withBusyStreams(t, 4<<20, func(t *testing.T, b *busyStreams) {
		time.Sleep(2 * time.Second) // virtual
		synctest.Wait()
		queued := b.written.Load()
		for i := range b.read {
			queued -= b.read[i].Load()
			assert.Greater(t, b.read[i].Load(), int64(128<<10), "stream %d has 620 KB as its share", i)
		}
		assert.Less(t, queued, int64(32<<20), "the windows add up to 256 MiB")
	})
}

func TestAWriterWithoutCreditDelaysNoOtherStream(t *testing.T) {
	t.Parallel()
	const window = 64 << 10
	withBusyStreams(t, window, func(t *testing.T, b *busyStreams) {
		stalled, _ := b.open()
		result := make(chan error, 1)
		go func() {
			_, err := stalled.Write(make([]byte, 2*window))
			result <- err
		}()
		from, to := b.open()
		time.Sleep(time.Second) // virtual
		require.NoError(t, from.SetDeadline(time.Now().Add(5*time.Second)))
		_, err := from.Write(make([]byte, window/2))
		require.NoError(t, err)
		_, err = io.ReadFull(to, make([]byte, window/2))
		require.NoError(t, err)
		require.NoError(t, stalled.Close())
		require.ErrorIs(t, <-result, net.ErrClosed)
	})
}

func TestDeadlineAndCloseEndAWriteBehindBusyStreams(t *testing.T) {
	t.Parallel()
	withBusyStreams(t, 4<<20, func(t *testing.T, b *busyStreams) {
		const wait = 3 * time.Millisecond
		from, to := b.open()
		time.Sleep(100 * time.Millisecond) // virtual
		data, start := make([]byte, 2<<20), time.Now()
		require.NoError(t, from.SetWriteDeadline(start.Add(wait)))
		first, err := from.Write(data)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		assert.Less(t, time.Since(start), wait+11*time.Millisecond, "at most one pause of the endpoint follows")

		require.NoError(t, from.SetWriteDeadline(time.Time{}))
		time.AfterFunc(time.Second, func() { _ = from.Close() })
		second, err := from.Write(data)
		require.ErrorIs(t, err, net.ErrClosed)
		got, err := io.ReadAll(to)
		require.NoError(t, err)
		assert.Positive(t, second)
		assert.Len(t, got, first+second, "exactly the counted bytes arrive")
	})
}

func TestIncomingDataDoesNotCostAWriterItsTurn(t *testing.T) {
	t.Parallel()
	withBusyStreams(t, 4<<20, func(t *testing.T, b *busyStreams) {
		from, to := b.open()
		done := make(chan struct{})
		go func() {
			defer close(done)
			for err := error(nil); err == nil; time.Sleep(time.Millisecond) { // virtual
				_, err = to.Write([]byte{1})
			}
		}()
		defer func() { _ = to.Close(); <-done }()
		require.NoError(t, from.SetWriteDeadline(time.Now().Add(2*time.Second)))
		_, err := from.Write(make([]byte, 128<<10))
		require.NoError(t, err)
	})
}
