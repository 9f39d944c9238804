package loglimit

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func observed() (log *zap.Logger, stop func(), lines *observer.ObservedLogs) {
	inner, lines := observer.New(zap.InfoLevel)
	limited := Limit(zap.New(inner))
	return limited.Logger, func() { limited.Close(context.Background()) }, lines
}

func TestLogLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, stop, lines := observed()
		defer stop()
		for peer := range 1000 {
			log.With(zap.Int("peer", peer)).Warn("flood")
			log.Debug("disabled")
		}
		require.Len(t, lines.TakeAll(), Warnings)
		log.Warn("another")
		require.Len(t, lines.TakeAll(), 1, "a flood hides no other message")

		time.Sleep(Window)
		synctest.Wait()
		summary := lines.TakeAll()
		require.Len(t, summary, 1, "the count is reported although the flood has ended")
		require.Equal(t, zap.WarnLevel, summary[0].Level)
		require.Equal(t, map[string]any{"line": "flood", "count": int64(1000 - Warnings)}, summary[0].ContextMap())
		log.Warn("flood")
		require.Len(t, lines.TakeAll(), 1)
	})
}

func TestStopWritesTheLastSummaries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, stop, lines := observed()
		again := Wrap(log)
		require.Same(t, log, again.Logger)
		for range infoLines + 3 {
			log.Info("flood")
		}
		again.Close(t.Context())
		require.Len(t, lines.TakeAll(), infoLines)
		stop()
		require.EqualValues(t, 3, lines.TakeAll()[0].ContextMap()["count"])
		log.Info("flood")
		stop()
		time.Sleep(2 * Window)
		require.Zero(t, lines.Len())
	})
}

func TestVaryingMessagesAreLimitedToo(t *testing.T) {
	log, stop, lines := observed()
	defer stop()
	for i := range 10 * maxKinds {
		log.Warn(fmt.Sprint("line ", i))
	}
	require.Equal(t, maxKinds+Warnings, lines.Len())
}
