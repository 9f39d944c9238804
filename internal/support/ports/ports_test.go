package ports

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFreePortsAreFreeAndDiffer(t *testing.T) {
	found, err := Free(20)
	require.NoError(t, err)
	require.Len(t, found, 20)
	for _, at := range found {
		l, err := net.Listen("tcp", at.String()) // of two that are alike the second would fail
		require.NoError(t, err)
		defer l.Close()
		if begin := systems(); begin >= first+fewest {
			assert.Less(t, int(at.Port()), begin, "the system gives it to nobody by itself")
		}
	}
}

// Nobody listens on a port while its node has yet to start, or restarts.
func TestProcessesNeverShareAPort(t *testing.T) {
	var processes [4]supply
	seen := make(map[int]bool)
	for i := range 1000 {
		port, err := processes[i%len(processes)].take(usual)
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		require.NoError(t, err)
		require.False(t, seen[port], port)
		seen[port] = true
	}
	assert.Greater(t, len(seen), 900)
	for i := range processes {
		for _, claim := range processes[i].claims {
			assert.NoError(t, claim.Close())
		}
	}
}
