package endpoint

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/rma"
)

// blockingHost is a Host that blocks the connection's reader in its first delivery, until it is released.
type blockingHost struct {
	Host
	once       sync.Once
	busy, free chan struct{}
}

func (h *blockingHost) Deliver(from *Endpoint, batch []session.Delivery) {
	h.once.Do(func() {
		close(h.busy)
		<-h.free
	})
	h.Host.Deliver(from, batch)
}

// Wait returns when its context ends, even if the peer does not answer.
func TestWaitEndsWithItsContext(t *testing.T) {
	far := &blockingHost{busy: make(chan struct{}), free: make(chan struct{})}
	near, there := startNode(t, 1), startNode(t, 1, func(cfg *Config) { far.Host, cfg.Host = cfg.Host, far })
	e := connect(t, near, there)
	region, err := there.Regions().Register(make([]byte, 1<<12), rma.RemoteWrite)
	require.NoError(t, err)
	key, data := region.Key(), make([]byte, 8)
	for range 100 {
		require.NoError(t, e.Put(t.Context(), key, 0, data))
	}
	require.NoError(t, e.send(&outbound.Message{Target: outbound.NewName("somebody"), Type: outbound.NewName("type"), Payload: data}))
	<-far.busy
	op := e.StartPut(key, 0, data)
	ctx, done := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer done()
	left := make(chan error, 1)
	go func() { left <- op.Wait(ctx) }()
	select {
	case err := <-left:
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.False(t, op.Finished())
	case <-time.After(patience):
		t.Error("it waits for ever")
	}
	close(far.free)
	require.Eventually(t, op.Finished, patience, time.Millisecond)
}

// If a put completes just as its context ends, the caller gets its real result, and not an error that says that it continues.
func TestPutThatCompletesAsItsContextEndsReportsItsResult(t *testing.T) {
	near, far := startNode(t, 1), startNode(t, 1)
	e := connect(t, near, far)
	region, err := far.Regions().Register(make([]byte, 1<<12), rma.RemoteWrite)
	require.NoError(t, err)
	for i := range 1000 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i%100)*time.Microsecond)
		if err := e.Put(ctx, region.Key(), 0, make([]byte, 1<<(i%12))); err != nil {
			require.ErrorIs(t, err, rma.ErrCanceled)
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		cancel()
	}
}

// Concurrent callers wait for puts, send messages and cancel puts, and each gets its own result.
func TestConcurrentPutsMessagesAndCancels(t *testing.T) {
	near, far := startNode(t, 2), startNode(t, 2)
	e := connect(t, near, far)
	railsUp(t, e, 2)
	region, err := far.Regions().Register(make([]byte, 1<<12), rma.RemoteWrite)
	require.NoError(t, err)
	key := region.Key()
	var all sync.WaitGroup
	for who := range 8 {
		all.Go(func() {
			data := make([]byte, 8)
			for i := range 500 {
				data[0] = byte(i)
				ctx, done := context.WithTimeout(t.Context(), 20*time.Second)
				switch who {
				case 6:
					assert.NoError(t, e.send(&outbound.Message{Target: outbound.NewName("somebody"), Type: outbound.NewName("type"), Payload: data}))
				case 7:
					assert.NoError(t, e.StartPut(key, uint64(who*8), data).Cancel(ctx))
				default:
					assert.NoError(t, e.Put(ctx, key, uint64(who*8), data))
				}
				done()
			}
		})
	}
	all.Wait()
	for who := range 6 {
		assert.Equal(t, byte(499&0xff), region.Bytes()[who*8], "writer %d", who)
	}
}
