package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/bubble"
)

// The program itself runs in test/compat, as a module outside the checkout. With few lines, most buckets are empty.
func TestTheSortSurvivesARestart(t *testing.T) {
	for _, total := range []int{0, 2, 1000} {
		bubble.Test(t, func(t *testing.T) {
			configure := func(_ int, cfg *actors.Config) { cfg.JSONTypes, cfg.Kinds = messageTypes, kinds }
			c := actorstest.New(t, 4, actorstest.Configure(configure))
			addresses := []string{c.Address(1, 0), c.Address(2, 0), c.Address(3, 0)}
			sorted, err := sortLines(c.Node(0).Node, addresses, total, func() { c.Restart(2) })
			require.NoError(t, err)
			_, err = verify(sorted, total)
			require.NoError(t, err)
			_, err = verify(sorted, total+1)
			require.Error(t, err)
		})
	}
}
