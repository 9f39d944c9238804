package compat

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefsAndPoolsAgainstOld(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release *tree) {
		old := start(t, "", release.build(t, "peer"), "127.0.0.1:0")
		out := run(t, "", current.build(t, "./test/compat/testdata/refs/refs.go"), old.ask("address"))
		require.NotContains(t, out, "WRN")
		require.Contains(t, out, "notification answered: true\n")
		require.Contains(t, out, "read back: abcdefgh\n")
		require.Contains(t, out, "the buffer ended with its owner")
	})
}
