//go:build linux

package databases

import (
	"flag"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors/durable"
	"railyard/test/nodes/bank/history"
)

var (
	firstSeed = flag.Uint64("from", 1, "the bank's first seed")
	seeds     = flag.Uint64("seeds", 2, "the number of the bank's seeds on each database")
)

func TestBank(t *testing.T) {
	onEach(t, func(t *testing.T, empty func(*testing.T) source) {
		open := func(t *testing.T) *durable.Store { return storeIn(t, empty(t).open(t)) }
		for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				figures, err := history.Check(t, seed, open, io.Discard)
				require.NoError(t, err, figures)
			})
		}
	})
}
