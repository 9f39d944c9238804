package shm

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPollingInVainBecomesRareUntilItPays(t *testing.T) {
	if runtime.NumCPU() == 1 {
		t.Skip("nothing polls on one CPU")
	}
	var p poller
	polls := func(waits int, ready bool) (n int) {
		for range waits {
			asked := false
			p.await(func() bool {
				asked = true
				return ready
			})
			if asked {
				n++
			}
		}
		return n
	}
	require.Less(t, polls(10*maxSkipped, false), 20)
	require.Positive(t, polls(maxSkipped+1, true))
	require.Equal(t, 10, polls(10, true))
}
