package endpoint

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/flow/outbound"
	"railyard/rail"
)

// A reader that delivers for a long time reads neither pings nor their replies, while the other rail answers at once.
func TestABusyReaderIsNoFailedRail(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{})
		bd.measureRails()
		before := bd.generations()
		bd.b.delay.Store(int64(3 * time.Second))
		require.NoError(t, bd.a.Route(bd.b.Address()).Send(t.Context(), &outbound.Message{Target: outbound.NewName("slow"), Type: outbound.NewName("text")}))
		pass(100 * time.Millisecond)
		bd.back().probeRails()
		require.NoError(t, bd.ab.Flush(t.Context()))
		require.Empty(t, bd.a.events.of(rail.RailSuspect))
		require.Empty(t, bd.b.events.of(rail.RailSuspect))
		require.Equal(t, before, bd.generations())
	})
}
