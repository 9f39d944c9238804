package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The changes fit the version of protoactor that this module uses, and -list names what does not run. The tests themselves
// take minutes: go run ./test/outside/upstream.
func TestPatchesFit(t *testing.T) {
	root, err := output(t.Context(), "list", "-m", "-f", "{{.Dir}}", protoactor)
	require.NoError(t, err)
	copied := filepath.Join(t.TempDir(), "copy")
	require.NoError(t, copyModule(filepath.Join(root, "cluster"), filepath.Join(copied, "cluster")))
	require.NoError(t, apply(copied, patches))
	require.Error(t, apply(copied, patches[:1]), "once changed, it is not found again")
	for _, file := range switchedOff {
		require.NoError(t, switchOn(copied, file))
		require.Error(t, switchOn(copied, file), "once on, it is not off")
	}

	var listed strings.Builder
	show(&listed)
	for _, l := range left {
		require.Contains(t, listed.String(), l.where)
	}
	for _, f := range flaky {
		require.Contains(t, listed.String(), f.where())
	}
}

// Only what is known to fail by itself is tried again.
func TestOnlyKnownFailuresAreTolerated(t *testing.T) {
	known := "--- FAIL: " + flaky[0].test + " (5.25s)\n"
	require.Equal(t, []string{flaky[0].test}, failures("=== RUN\n"+known+"    --- FAIL: inside (0.00s)\nFAIL\n"))
	require.True(t, tolerated(failures(known)))
	require.False(t, tolerated(failures(known+"--- FAIL: TestOther (0.00s)\n")))
	require.False(t, tolerated(failures("FAIL x [build failed]\n")))
}
