package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/mutation"
)

func TestMutantsFitTheSource(t *testing.T) {
	root, err := mutation.ModuleRoot()
	require.NoError(t, err)
	require.NoError(t, mutation.Check(root, mutants()))
}
