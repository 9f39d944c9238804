package memberlist

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/discovery/internal/connected"
	"railyard/internal/support/bubble"
)

func TestALostPeerHasHalfASecondToRespond(t *testing.T) {
	after := func(delay time.Duration) connected.Peer {
		return connected.Peer{Address: delay.String(), Responds: func(ctx context.Context) bool {
			select {
			case <-time.After(delay):
				return true
			case <-ctx.Done():
				return false
			}
		}}
	}
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		peers := []connected.Peer{after(time.Hour), after(510 * time.Millisecond), after(490 * time.Millisecond)}
		require.Equal(t, []string{"490ms"}, responding(t.Context(), peers))
		require.Equal(t, 500*time.Millisecond, time.Since(began), "silent peers do not delay each other")
	})
}
