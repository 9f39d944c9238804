package endpoint

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWaitUntilReturnsAtTheMomentOfTheChange(t *testing.T) {
	const delay = 1234567 * time.Nanosecond // no multiple of any timer in the package
	virtually(t, func(t *testing.T) {
		e := virtualBed(t, bedSpec{rails: 1}).ab
		never := whenever(func() bool { return false })
		waitsForDelay := func(ctx context.Context, test condition) error {
			began := time.Now()
			err := e.waitUntil(ctx, test)
			require.Equal(t, delay, time.Since(began))
			return err
		}

		changed := false
		time.AfterFunc(delay, func() { e.locked(func(time.Duration) { changed = true }) })
		require.NoError(t, waitsForDelay(t.Context(), whenever(func() bool { return changed })))

		at := e.m.now() + delay
		require.NoError(t, waitsForDelay(t.Context(), func(now time.Duration) (bool, time.Duration) { return now >= at, at }))

		ctx, cancel := context.WithTimeout(t.Context(), delay)
		defer cancel()
		require.ErrorIs(t, waitsForDelay(ctx, never), context.DeadlineExceeded)
		require.NoError(t, e.waitUntil(ctx, whenever(func() bool { return true })), "a condition that holds wins over an ended context")

		time.AfterFunc(delay, func() { e.end(errors.New("ended by the test")) })
		require.NoError(t, waitsForDelay(t.Context(), never))
		e.inspect(func() { require.True(t, e.conditions.empty()) })
	})
}
