package seeds

import (
	"flag"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func parse(line string) (r Range, err error) {
	flags := flag.NewFlagSet("test", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	r.Flags(flags, 3)
	err = flags.Parse(strings.Fields(line))
	return r, err
}

func TestFlagsChooseTheSeeds(t *testing.T) {
	for line, want := range map[string][]uint64{
		"": {1, 2, 3}, "--from 7 --seeds 2": {7, 8}, "--seeds 100 --for 4s": {1, 2, 3, 4}, "--for 1ns": {1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, err := parse(line)
			require.NoError(t, err)
			var got []uint64
			for seed := range r.All() {
				got = append(got, seed)
				time.Sleep(time.Second)
			}
			require.True(t, slices.Equal(want, got), "%s: %v", line, got)
		})
	}
}

func TestBadValuesAreRefused(t *testing.T) {
	for _, line := range []string{"--seeds 0", "--seeds -1", "--seeds x", "--from -1", "--for -1s", "--for soon"} {
		_, err := parse(line)
		require.Error(t, err, line)
	}
}
