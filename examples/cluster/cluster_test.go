package main

import (
	"bytes"
	"context"
	"io"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func TestMain(m *testing.M) {
	testenv.ServeMain(main)
	m.Run()
}

// told are the lines that the story cannot do without, in this order.
var told = []string{
	"anna is up at 127", "=== three members know each other",
	"anna is home to", "bert is home to", "cleo is home to", "=== each grain was called from each member",
	"anna has heard the plums are ripe", "cleo has heard the plums are ripe", "=== every member received the published message",
	`=== \w+ is killed`, "answers again within", "=== calls go on",
	"dora is up at", "=== three members know each other", "dora is home to", "=== each grain was called from each member",
	`all is well: \d\d calls answered`,
}

// TestStory runs the program as a user would.
func TestStory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	out, err := exec.CommandContext(t.Context(), testenv.Program(t)).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "cluster member removed", "the log is shown")
	rest := string(out)
	for _, p := range told {
		at := regexp.MustCompile(p).FindStringIndex(rest)
		require.NotNil(t, at, "%q is not in its place in:\n%s", p, out)
		rest = rest[at[1]:]
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{{"x"}, {"-bad"}} {
		require.ErrorIs(t, run(t.Context(), args, io.Discard), errUsage)
	}
	var out bytes.Buffer
	ctx, done := context.WithCancel(t.Context())
	done()
	require.Error(t, run(ctx, nil, &out), "a story that is ended early is not well")
}
