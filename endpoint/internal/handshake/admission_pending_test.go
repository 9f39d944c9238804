package handshake

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

type fakeConn struct {
	rail.Conn
	number int
}

// flood adds n connections from some hosts, and returns the numbers of those that remain.
func flood(p *Pending, n, hosts, limit int) map[int]bool {
	for i := range n {
		p.Add(&fakeConn{number: i}, fmt.Sprint(i%hosts), limit)
	}
	remaining := make(map[int]bool)
	for c := range p.All() {
		remaining[c.(*fakeConn).number] = true
	}
	return remaining
}

func TestAFloodEvictsNeitherAllOldNorAllNewConnections(t *testing.T) {
	const n, limit = 1000, 16
	for hosts, places := range map[int]int{1: limit / 2, 3: limit, n: limit} {
		p := NewPending()
		remaining := flood(&p, n, hosts, limit)
		require.Len(t, remaining, places)
		for i := range places / 2 {
			require.True(t, remaining[i], "a slow peer gets to finish")
			require.True(t, remaining[n-1-i], "silent clients do not lock a new peer out")
		}
		for c := range p.All() {
			p.Remove(c)
		}
		require.Empty(t, p.byHost)
		require.Zero(t, p.kept)
	}
}

func TestTinyLimitsAreKept(t *testing.T) {
	for limit := 1; limit <= 5; limit++ {
		for _, hosts := range []int{1, 2, 50} {
			p := NewPending()
			remaining := flood(&p, 50, hosts, limit)
			require.LessOrEqual(t, len(remaining), limit)
			require.True(t, remaining[49])
		}
	}
}
