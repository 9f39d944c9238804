package traffic

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// Every counter must move, or the checkers would pass for lack of anything to check.
func TestWorldsPassAndReachEveryCase(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var sum totals
	for seed := range uint64(2 * len(profiles)) {
		w := newWorld(seed, nil, nil)
		require.Nil(t, w.run(), "seed %d", seed)
		sum.add(w.totals)
	}
	counters := reflect.ValueOf(sum)
	for i := range counters.NumField() {
		require.NotZero(t, counters.Field(i).Int(), counters.Type().Field(i).Name)
	}
}

func TestASeedReproducesItsRun(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range uint64(len(profiles)) {
		var first, second bytes.Buffer
		newWorld(seed, nil, &first).run()
		newWorld(seed, nil, &second).run()
		require.NotZero(t, first.Len())
		require.True(t, bytes.Equal(first.Bytes(), second.Bytes()), "seed %d", seed)
	}
}

// Three peers freeze while each waits for the memory that a large message needs.
func TestSilentClaimantsDoNotTakeTurnsAheadOfAHealthyOne(t *testing.T) {
	require.Nil(t, newWorld(90305, profileNamed("frozen"), nil).run())
}
