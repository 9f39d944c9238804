package program

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The comparison of a cell with the same cell without a past is sound only if both run the same program.
func TestAPastLeavesTheProgramAsItIs(t *testing.T) {
	table := Table()
	for _, c := range table {
		plain := c
		plain.Past = NoPast
		require.True(t, slices.Contains(table, plain), c)
		with, without := c.Program(), plain.Program()
		with.Cell = without.Cell
		require.Equal(t, without, with, c)
	}
}

func TestSampleOfDocumentsHasEveryValueOfEveryAxis(t *testing.T) {
	all, short := make(map[string]bool), make(map[string]bool)
	for _, c := range slices.DeleteFunc(Table(), func(c Cell) bool { return !c.Documents }) {
		for value := range strings.SplitSeq(c.String(), "/") {
			all[value] = true
			if c.Short() {
				short[value] = true
			}
		}
	}
	require.Equal(t, all, short)
}

func TestShortTableHasEveryValueOfEveryAxis(t *testing.T) {
	all, short := make(map[string]bool), make(map[string]bool)
	for _, c := range Table() {
		for value := range strings.SplitSeq(c.String(), "/") {
			all[value] = true
			if c.Short() {
				short[value] = true
			}
		}
	}
	require.Equal(t, all, short)
}
