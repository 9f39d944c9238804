package endpoint

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/rma"
)

// A message this large puts its sender ahead of the rails, which need a round trip to catch up.
func TestThePauseEndsWithTheContext(t *testing.T) {
	for _, timeout := range []time.Duration{time.Millisecond, time.Minute} {
		virtually(t, func(t *testing.T) {
			a, b, _ := virtualNodes(t, 20*time.Millisecond)
			connectTo(t, a, b.Address())
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			m := &outbound.Message{Target: outbound.NewName("x"), Type: outbound.NewName("t"), Payload: make([]byte, 17<<20), Wait: outbound.Plain}
			require.NoError(t, a.Route(b.Address()).Send(ctx, m), "the message was taken before the pause")
			require.Equal(t, min(timeout, outbound.MaxPause), time.Since(began))
		})
	}
}

func TestASendWaitsForSpaceInTheLobby(t *testing.T) {
	virtually(t, func(t *testing.T) {
		a, b, _ := virtualNodes(t, 20*time.Millisecond)
		r := a.Route(b.Address())
		large := func() *outbound.Message {
			return &outbound.Message{Target: outbound.NewNameOnce("x"), Type: outbound.NewName("t"), Payload: make([]byte, a.Manager.cfg.Session.Window/4)}
		}
		require.NoError(t, r.TrySend(large()))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		began := time.Now()
		err := r.Send(ctx, large())
		require.ErrorIs(t, err, rma.ErrWindowFull)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Millisecond, time.Since(began))

		require.NoError(t, r.Send(t.Context(), large()))
		require.NotNil(t, r.Endpoint())
	})
}
