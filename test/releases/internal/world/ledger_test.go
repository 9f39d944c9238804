package world

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/test/releases/internal/program"
)

func TestTheMedianCountsOnlyRoundsThatBeginUnderLoad(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for name, k := range map[string]struct {
		rounds        []time.Duration
		median, worst time.Duration
	}{
		"all under load":                {[]time.Duration{3 * s, s, 2 * s}, 2 * s, 3 * s},
		"the first outlasts the floods": {[]time.Duration{program.Horizon, ms, ms, ms}, program.Horizon, program.Horizon},
		"the worst comes after them":    {[]time.Duration{3 * s, 3 * s, 4 * s, 5 * s}, 3 * s, 5 * s},
	} {
		var records []*record
		var now time.Duration
		for round, took := range k.rounds {
			records = append(records, &record{round: round, began: now, done: now + took})
			now += took
		}
		got := progress(new(program.Flow), records, math.MaxInt64, func(r *record) time.Duration { return r.done })
		require.Equal(t, Progress{Median: k.median, Worst: k.worst}, got, name)
	}
}
