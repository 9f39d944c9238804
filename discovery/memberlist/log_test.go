package memberlist

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestLogIsLimited(t *testing.T) {
	core, lines := observer.New(zap.InfoLevel)
	logger, stop := newLog(zap.New(core))
	for port := range 1000 {
		logger.Printf("[ERR] invalid packet from port %d", port)
	}
	stop()
	require.Less(t, lines.Len(), 300)
	require.Equal(t, "[ERR] invalid packet from port 0", lines.All()[0].ContextMap()["line"])
}
