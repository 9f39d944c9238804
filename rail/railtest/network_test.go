package railtest

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"railyard/rail"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Whoever was never accepted is reset when the listener closes; a full backlog refuses.
func TestBacklog(t *testing.T) {
	n := NewNetwork()
	kind := n.Kind()
	l, err := kind.Listen(t.Context(), rail.Binding{Kind: KindPipe, Address: "b:0"})
	require.NoError(t, err)
	var waiting []rail.Conn
	for range backlog {
		c, err := kind.Dial(t.Context(), "a", l.Addr())
		require.NoError(t, err)
		t.Cleanup(c.Close)
		waiting = append(waiting, c)
	}
	_, err = kind.Dial(t.Context(), "a", l.Addr())
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.NoError(t, l.Close())
	_, err = waiting[0].Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
	cable, _ := n.cable("a", "b")
	for _, c := range waiting {
		c.Close()
	}
	assert.Empty(t, cable.pairs, "connections that are over at both ends are forgotten")
}
