package events

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEventsHappenByTimeAndThenInTheOrderOfScheduling(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var q Queue[int]
	var times []time.Duration
	pushed := make(map[int]bool)
	for id := range 1000 {
		times = append(times, time.Duration(id/10))
		if pushed[id] = random.IntN(3) > 0; pushed[id] {
			times[id] = time.Duration(random.IntN(100))
			q.Push(times[id], id)
		} else {
			q.Append(times[id], id)
		}
	}
	q.Reschedule(func(at time.Duration, id int) time.Duration {
		times[id] = at / time.Duration(1+id%2)
		return times[id]
	})
	var got []int
	for _, end := range []time.Duration{49, 99} {
		for at, id := range q.Until(end) {
			require.Equal(t, times[id], at)
			got = append(got, id)
		}
		require.Equal(t, end, times[got[len(got)-1]], "the end is included")
	}
	require.Len(t, got, len(times))
	require.True(t, slices.IsSortedFunc(got, func(a, b int) int { return cmp.Or(cmp.Compare(times[a], times[b]), a-b) }))
}
