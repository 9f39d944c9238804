package demo

import (
	"context"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/nbd"
	"railyard/internal/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// liar forgets a write now and then.
type liar struct {
	*nbd.Memory
	lie chan struct{}
}

func (l liar) WriteAt(ctx context.Context, w nbd.Write) error {
	select {
	case <-l.lie:
		return nil
	default:
		return l.Memory.WriteAt(ctx, w)
	}
}

// TestLoadNotices: the load is content with a device that keeps everything, and sees that one does not.
func TestLoadNotices(t *testing.T) {
	for _, lies := range []int{0, 8} {
		device := liar{nbd.NewMemory(16 * block), make(chan struct{}, lies)}
		for range lies {
			device.lie <- struct{}{}
		}
		server, err := nbd.New(nbd.Config{Exports: []nbd.Export{{Name: volume, Device: device}}})
		require.NoError(t, err)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		ctx, end := context.WithCancel(context.Background())
		over := make(chan struct{})
		go func() {
			assert.NoError(t, server.Serve(ctx, l))
			close(over)
		}()
		load := newLoad(t.Context(), []string{l.Addr().String()}, 16*block)
		require.Eventually(t, func() bool {
			load.mu.Lock()
			defer load.mu.Unlock()
			return load.failed != nil || lies == 0 && load.done > 500
		}, time.Minute, time.Millisecond)
		if err := load.stop(); lies == 0 {
			require.NoError(t, err)
			require.NoError(t, load.everything())
		} else {
			require.Error(t, err)
		}
		load.lose(load.conn)
		end()
		<-over
	}
}

// TestNetwork: what is sent through a network that is cut arrives once it is joined again.
func TestNetwork(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	n := newNetwork()
	defer n.remove()
	at, err := n.tap(l.Addr().String())
	require.NoError(t, err)
	c, err := net.Dial("tcp", at)
	require.NoError(t, err)
	defer c.Close()
	far, err := l.Accept()
	require.NoError(t, err)
	defer far.Close()
	n.cut()
	_, err = c.Write([]byte("x"))
	require.NoError(t, err)
	require.NoError(t, far.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
	_, err = far.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	n.join()
	require.NoError(t, far.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err = far.Read(make([]byte, 1))
	require.NoError(t, err)
}
