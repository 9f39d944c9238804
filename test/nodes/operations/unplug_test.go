package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/bubble"
)

func TestADrainedNICIsInUseOnlyWhileItMayCarryTraffic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newPair(t)
		defer p.load()()
		inUse := func(after time.Duration) bool {
			time.Sleep(after)
			nic := p.Node(0).Snapshot().NICs[1]
			require.True(t, nic.Drained)
			return nic.InUse
		}
		time.Sleep(time.Second)
		drained := make(chan error)
		go func() { drained <- p.Node(0).Drain(t.Context(), p.Address(0, 1)) }()
		require.True(t, inUse(time.Millisecond), "the peer has not confirmed")
		require.NoError(t, <-drained)
		for range 100 {
			require.False(t, inUse(100*time.Millisecond))
		}
		p.Cut(0, 0)
		require.True(t, inUse(settle), "it is the last resort")
		p.Heal()
		require.False(t, inUse(2*settle))
		p.Cut(0, 1)
		require.False(t, inUse(settle), "it is unplugged")
	})
}
