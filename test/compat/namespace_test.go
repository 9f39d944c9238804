package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// builtVariable is set in a process that isolated has started. It names the directory with the current tree's programs.
const builtVariable = "RAILYARD_COMPAT_BUILT"

// isolated runs the body of a test in a new process with its own network namespace. A fixture's addresses are part of its data, so two
// tests on one network would reach each other's nodes. That process cannot download modules, so the trees' builds of pkg are made first.
func isolated(t *testing.T, pkg string, trees []*tree, body func()) {
	if os.Getenv(builtVariable) != "" {
		run(t, ".", "ip", "link", "set", "lo", "up")
		body()
		return
	}
	t.Parallel()
	for _, tr := range trees {
		tr.build(t, pkg)
	}
	args := []string{"env", builtVariable + "=" + current.bin, "unshare", "--net"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	pattern := "^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	out := run(t, ".", append(args, os.Args[0], "-test.v", "-test.timeout=20m", "-test.run="+pattern)...)
	require.Contains(t, out, "--- PASS: "+t.Name()+" ")
	t.Log(out)
}
