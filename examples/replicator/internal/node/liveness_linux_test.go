package node

import (
	"context"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func TestSilentHost(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		state  func(at time.Duration) socketState
		silent bool
	}{
		"is dead":                     {func(at time.Duration) socketState { return socketState{true, at, int(at / s)} }, true},
		"does not read":               {func(at time.Duration) socketState { return socketState{true, at, 0} }, false},
		"has lost one of rare probes": {func(at time.Duration) socketState { return socketState{true, time.Minute + at, 1} }, false},
		"is behind a lossy link":      {func(time.Duration) socketState { return socketState{true, s / 2, 2} }, false},
	} {
		var h host
		for at := time.Duration(0); at <= 12*s; at += s {
			h.observe(time.Unix(1, 0).Add(at), c.state(at))
			assert.Equal(t, c.silent && at >= 10*s, h.silent.Load(), "%s, at %v", name, at)
		}
	}
}

func TestKernelShowsWhetherAClientIsAlive(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		l, err := net.Listen(network, address)
		require.NoError(t, err)
		defer l.Close()
		far, err := net.Dial(network, l.Addr().String())
		require.NoError(t, err)
		near, err := l.Accept()
		require.NoError(t, err)
		defer near.Close()
		h := host{conn: near}
		require.NoError(t, h.check())
		asked := time.Now().Add(100 * time.Millisecond)
		require.Eventually(t, func() bool { return h.quiet() < time.Since(asked) }, limit, beat, "an idle %s client", network)
		require.NoError(t, far.Close())
		require.Eventually(t, func() bool { return h.quiet() == math.MaxInt64 }, limit, beat, "a closed %s client", network)
	}
}

// clog fills a connection until its sender would block. On a busy machine, a write can time out before it has begun.
func clog(t *testing.T, c net.Conn) {
	data := make([]byte, 64<<20)
	for {
		require.NoError(t, c.SetWriteDeadline(time.Now().Add(150*time.Millisecond)))
		n, err := c.Write(data)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		sends, err := inspectSends(c)
		require.NoError(t, err)
		if n == 0 && sends.written > sends.acknowledged {
			return
		}
	}
}

func TestDelivered(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	pair := func() (*host, net.Conn) {
		far, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = far.Close() })
		near, err := l.Accept()
		require.NoError(t, err)
		t.Cleanup(func() { _ = near.Close() })
		return &host{conn: near}, far
	}
	h, far := pair()
	ping := func() error {
		_, err := h.conn.Write([]byte{0})
		require.NoError(t, err)
		return h.delivered(t.Context())
	}
	clog(t, far)
	require.NoError(t, ping(), "a client with a backlog")
	_, err = far.Read(make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, far.Close())
	require.Less(t, h.quiet(), time.Hour, "the FIN is behind the backlog")
	require.ErrorContains(t, ping(), "closed")

	h, far = pair()
	clog(t, h.conn)
	brief, cancel := context.WithTimeout(t.Context(), beat)
	defer cancel()
	require.ErrorIs(t, h.delivered(brief), context.DeadlineExceeded, "nothing is acknowledged")
	h.silent.Store(true)
	require.ErrorContains(t, h.delivered(t.Context()), "does not answer")
	h.silent.Store(false)
	go func() { _, _ = io.Copy(io.Discard, far) }()
	require.NoError(t, h.delivered(t.Context()))
}
