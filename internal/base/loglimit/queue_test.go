package loglimit

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

func TestAStallDropsOnlyWhatExceedsTheBoundAndSaysHowMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner, lines := observer.New(zap.InfoLevel)
		log := zap.New(inner)
		q := NewQueue(log)
		q.Add(func() { time.Sleep(time.Second) })
		synctest.Wait()
		for i := range MaxWaiting + 7 {
			q.Add(func() { log.Info(fmt.Sprint(i)) })
		}
		q.Flush(t.Context())
		q.Add(func() { log.Info("later") })
		q.Flush(t.Context())
		got := lines.All()
		require.Len(t, got, MaxWaiting+2)
		for i, line := range got[:MaxWaiting] {
			require.Equal(t, fmt.Sprint(i), line.Message)
		}
		require.Equal(t, map[string]any{"count": int64(7)}, got[MaxWaiting].ContextMap())
		require.Equal(t, "later", got[MaxWaiting+1].Message)
	})
}

func TestFlushWaitsOnlyWithinItsLimits(t *testing.T) {
	for name, k := range map[string]struct {
		each, deadline, want time.Duration
	}{
		"slow writer":                  {4 * time.Second, 0, 12 * time.Second},
		"stalled writer":               {time.Minute, 0, stallLimit},
		"stalled writer, and deadline": {time.Minute, 20 * time.Second, 20 * time.Second},
		"context that has ended":       {time.Minute, -1, lastLines},
		"the same, and quick writer":   {time.Millisecond, -1, 3 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q, ctx, began := NewQueue(nil), t.Context(), time.Now()
				for range 3 {
					q.Add(func() { time.Sleep(k.each) })
				}
				if k.deadline != 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, k.deadline)
					defer cancel()
				}
				q.Flush(ctx)
				require.Equal(t, k.want, time.Since(began))
				time.Sleep(time.Hour)
			})
		})
	}
}

func TestAQueuedLineIsAsItWasWhenItWasLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		level := zap.NewAtomicLevelAt(zap.InfoLevel)
		inner, lines := observer.New(level)
		log := Wrap(zap.New(inner, zap.AddCaller(), zap.Hooks(func(zapcore.Entry) error {
			time.Sleep(time.Second)
			return nil
		})))
		log.Info("first")
		text, list, raw, began := new(strings.Builder), []string{"a"}, []byte("a"), time.Now()
		log.With(zap.Int("with", 1)).Info("second", zap.Stringer("text", text), zap.Strings("list", list), zap.ByteString("raw", raw))
		text.WriteString("b")
		list[0], raw[0] = "b", 'b'
		level.SetLevel(zap.ErrorLevel)
		log.Close(t.Context())
		second := lines.All()[1]
		require.Equal(t, map[string]any{"with": int64(1), "text": "", "list": []any{"a"}, "raw": "a"}, second.ContextMap())
		require.Equal(t, began, second.Time)
		require.Contains(t, second.Caller.File, "queue_test.go")
	})
}
