package runqueue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOverloadIsReportedOnlyWhileItLasts(t *testing.T) {
	var meter Meter
	var now time.Duration
	changes := 0
	tick := func(span, lag time.Duration) {
		for end := now + span; now < end; now += 50 * time.Millisecond {
			if meter.Add(now, lag) {
				changes++
			}
		}
	}
	tick(10*time.Second, time.Millisecond)
	tick(time.Second, time.Second)
	tick(10*time.Second, 0)
	require.Zero(t, changes, "a pause or a burst is no overload")
	tick(2*overloadAfter+time.Second, overloadLag)
	require.True(t, meter.Overloaded(now))
	tick(time.Minute, overloadLag)
	require.Equal(t, 1, changes)
	require.False(t, meter.Overloaded(now+2*overloadAfter), "without traffic, it ends by itself")
	tick(2*overloadAfter, 0)
	require.False(t, meter.Overloaded(now))
	require.Equal(t, 2, changes)
}
