package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/mutation"
	"railyard/test/nodes/releases/internal/program"
)

func TestMutantsMatchTheSource(t *testing.T) {
	require.NoError(t, mutation.Check("../../../..", runnable()))
	for _, m := range mutants {
		assert.True(t, slices.ContainsFunc(program.Table(), func(c program.Cell) bool { return c.String() == m.cell }), m.cell)
	}
}
