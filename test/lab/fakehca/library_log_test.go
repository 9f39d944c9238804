//go:build fakehca

package fakehca

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/rail"
)

func TestOneLogLineSaysWhatIsSwitchedOff(t *testing.T) {
	for l, want := range map[*library]string{
		{mlx5, ".14.39.0", nil}: `^warn rdma-core 39.0; memory windows .* pooled buffers are copied.*rdma-core 39.2, or 41.0 or later\)$`,
		{mlx5, "", nil}:         `^warn rdma-core of unknown version; memory windows .*rdma-core 41.0 or later, with the version`,
		{bnxt, ".14.50.0", nil}: `^warn rdma-core 50.0; inline sends .* small messages .*rdma-core 50.4, or 57.0 or later\)$`,
		{mlx5, ".14.50.0", nil}: `^info rdma-core 50.0; nothing is switched off$`,
	} {
		t.Run(l.String(), func(t *testing.T) {
			l.install(t)
			core, logs := observer.New(zap.InfoLevel)
			start(t, actors.Config{Logger: zap.New(core)}, device(0).rail(), device(1).rail(), device(2).rail())
			start(t, actors.Config{Logger: zap.New(core)}, rail.TCP("127.0.0.1:0"))
			lines := logs.FilterFieldKey("library").All()
			require.Len(t, lines, 1)
			require.Regexp(t, want, lines[0].Level.String()+" "+lines[0].ContextMap()["library"].(string))
		})
	}
}
