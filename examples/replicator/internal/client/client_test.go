package client

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/nbd"
	"railyard/internal/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// serve gives the address of a server, which ends with the test or with stop.
func serve(t *testing.T, device nbd.Device) (address string, stop func()) {
	t.Helper()
	server, err := nbd.New(nbd.Config{Exports: []nbd.Export{{Name: "v", Device: device}}, Grace: time.Millisecond})
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ctx, end := context.WithCancel(context.Background())
	over := make(chan struct{})
	go func() {
		assert.NoError(t, server.Serve(ctx, l))
		close(over)
	}()
	stop = func() {
		end()
		<-over
	}
	t.Cleanup(stop)
	return l.Addr().String(), stop
}

func TestRequests(t *testing.T) {
	address, stop := serve(t, nbd.NewMemory(1<<20))
	_, err := Dial(t.Context(), address, "another")
	require.ErrorIs(t, err, ErrHandshake)
	c, err := Dial(t.Context(), address, "v")
	require.NoError(t, err)
	defer c.Close()
	assert.EqualValues(t, 1<<20, c.Size())
	require.NoError(t, c.Do(t.Context(), Request{Command: Write, Offset: 10, Data: []byte("hello"), FUA: true}))
	require.NoError(t, c.Do(t.Context(), Request{Command: WriteZeroes, Offset: 11, Length: 2}))
	require.NoError(t, c.Do(t.Context(), Request{Command: Flush}))
	got := make([]byte, 5)
	require.NoError(t, c.Do(t.Context(), Request{Command: Read, Offset: 10, Data: got}))
	assert.Equal(t, "h\x00\x00lo", string(got))
	require.ErrorIs(t, c.Do(t.Context(), Request{Command: Write, Offset: 1 << 20, Data: got}), ErrRefused)
	stop()
	require.ErrorIs(t, c.Do(t.Context(), Request{Command: Flush}), ErrLost)
}

// silent never answers.
type silent struct{ *nbd.Memory }

func (silent) Flush(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestGivenUp(t *testing.T) {
	address, _ := serve(t, silent{nbd.NewMemory(1 << 20)})
	c, err := Dial(t.Context(), address, "v")
	require.NoError(t, err)
	defer c.Close()
	ctx, end := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, end)
	require.ErrorIs(t, c.Do(ctx, Request{Command: Flush}), ErrLost)
}

// leaving answers as a server does that shuts down.
type leaving struct{ *nbd.Memory }

func (leaving) Flush(context.Context) error { return syscall.ESHUTDOWN }

func TestShutdownIsNoRefusal(t *testing.T) {
	address, _ := serve(t, leaving{nbd.NewMemory(1 << 20)})
	c, err := Dial(t.Context(), address, "v")
	require.NoError(t, err)
	defer c.Close()
	err = c.Do(t.Context(), Request{Command: Flush})
	require.ErrorIs(t, err, ErrLost)
	require.NotErrorIs(t, err, ErrRefused)
}
