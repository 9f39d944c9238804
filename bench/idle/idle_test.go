package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/bench/internal/bars"
)

func TestBothContendersAreMeasured(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), dir, []string{"idle"}))
	out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "idle"), "--peers=20", "--wait=0", "--rounds=1").CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Regexp(t, `rails KiB for each peer: live heap [1-9].*\ngrpc  KiB for each peer: live heap [1-9]`, string(out))
}
