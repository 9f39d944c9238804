package main

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/bench/internal/bars"
)

func TestEachLoadIsMeasured(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), dir, []string{"topics"}))
	command := exec.CommandContext(t.Context(), filepath.Join(dir, "topics"), "--contenders=typed,nats", "--many=10", "--time=1ms", "--rounds=1")
	out, err := command.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Regexp(t, `(?s)1 x 10, publications a second +\d+ +\d+\n.*subscribing 100, ms of CPU +\d+ +\d+\n`, string(out))
}
