package compat

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefsAndPoolsAgainstOld(t *testing.T) {
	t.Parallel()
	user := current.build(t, "./test/compat/testdata/refs/refs.go") // first, because a started process has a time limit
	old := start(t, "", last.build(t, "peer"), "127.0.0.1:0")
	out := run(t, "", user, old.ask("address"))
	require.NotRegexp(t, `\b(\d+m)?WRN\b`, out) // a level, which may follow a color code, and not a part of a random id
	require.Contains(t, out, "notification answered: true\n")
	require.Contains(t, out, "read back: abcdefgh\n")
	require.Contains(t, out, "the buffer ended with its owner")
}
