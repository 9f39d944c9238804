package operations

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
)

func TestUnpluggedNICIsAWarningUnlessDrained(t *testing.T) {
	for name, want := range map[string]int{"in service": 1, "drained": 0} {
		virtual(t, name, func(t *testing.T) {
			core, warnings := observer.New(zap.WarnLevel)
			c := actorstest.New(t, 2, on(0, func(c *actors.Config) { c.Logger = zap.New(core) }))
			if want == 0 {
				require.NoError(t, c.Node(0).Drain(t.Context(), c.Address(0, 1)))
			}
			c.Cut(0, 1)
			_, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
			require.NoError(t, err)
			time.Sleep(5 * time.Minute)
			require.Equal(t, want, warnings.FilterMessageSnippet("never connected").Len(), "%v", warnings.All())
		})
	}
}
