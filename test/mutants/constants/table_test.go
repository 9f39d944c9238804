package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/mutation"
)

func TestEachConstantHasAWitness(t *testing.T) {
	root, err := mutation.ModuleRoot()
	require.NoError(t, err)
	defined, err := definitions(root)
	require.NoError(t, err)
	var listed []string
	for _, w := range witnesses() {
		listed = append(listed, w.constant)
		files, err := filepath.Glob(filepath.Join(root, w.dir, "*_test.go"))
		require.NoError(t, err)
		assert.True(t, slices.ContainsFunc(files, func(name string) bool {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			return strings.Contains(string(text), "\nfunc "+w.test+"(")
		}), "%s has no %s", w.dir, w.test)
	}
	assert.ElementsMatch(t, slices.Collect(maps.Keys(defined)), listed, "a new constant needs a row in table.go")
}
