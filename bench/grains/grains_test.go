package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/bench/internal/bars"
)

func TestBothLayoutsAreMeasured(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), dir, []string{"grains"}))
	for _, layout := range []string{"--apart=false", "--apart=true"} {
		out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "grains"), layout, "--grains=100", "--rounds=1").CombinedOutput()
		require.NoError(t, err, "%s", out)
		assert.Regexp(t, `first calls .* k/s: \d+\.\d\d .*\nrunning grains .* k/s: \d+\.\d\d`, string(out))
	}
}
