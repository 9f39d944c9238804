package node

import (
	"math"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
