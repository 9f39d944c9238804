//go:build !race

package cluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/release"
	"railyard/test/internal/counters"
)

const lastRelease = "v0.13.0"

// buildEarlier returns this package's member program, built with the last release.
func buildEarlier(t *testing.T) string {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("it needs git, to build an earlier release; .ci/run --long lab runs it")
	}
	tree := t.TempDir()
	dir := filepath.Join(tree, "test", "lab", "cluster")
	run := func(in string, args ...string) {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Dir = in
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	require.NoError(t, release.Unpack("../../..", lastRelease, tree))
	run(".", "cp", "member_linux_test.go", dir)
	run(".", "cp", "-r", "../../internal/counters", filepath.Join(tree, "test", "internal"))
	run(dir, "go", "test", "-c", "-trimpath", "-vet=off", "-o", "member", "member_linux_test.go")
	return filepath.Join(dir, "member")
}

// deploy restarts each member with a program, and returns the worst figures of a step.
func (s *site) deploy(name, program string) (worst step) {
	for i := range members {
		require.NoError(s.t, s.processes[i].Stop(s.t.Context()))
		s.programs[i] = program
		s.restart(i)
		s.sweep(i)
		seen := s.report(fmt.Sprint(name, ", member ", i))
		worst.slowest = max(worst.slowest, seen.slowest)
		worst.overlaps = max(worst.overlaps, seen.overlaps)
		if len(seen.failures) > len(worst.failures) {
			worst.failures = seen.failures
		}
	}
	return worst
}

func TestUpgradeAndRollback(t *testing.T) {
	s, earlier := newSite(t), buildEarlier(t)
	s.programs = [hosts]string{earlier, earlier, earlier, earlier, earlier}
	s.startAll(counters.Busy)
	alone := s.deploy("alone", earlier)
	for _, worst := range []step{s.deploy("upgrade", ""), s.deploy("rollback", earlier)} {
		// Each figure depends on which calls are in flight, so the limits only catch a step that is clearly worse.
		assert.LessOrEqual(t, worst.slowest, alone.slowest+2*time.Second)
		assert.LessOrEqual(t, len(worst.failures), 2*len(alone.failures)+10)
		assert.LessOrEqual(t, worst.overlaps, 2*alone.overlaps)
	}
}

func TestMixedReleasesUnderFaults(t *testing.T) {
	s, programs := newSite(t), []string{buildEarlier(t), ""}
	s.programs = [hosts]string{programs[0], "", programs[0], "", programs[0]}
	s.startAll(counters.Awaiting)
	for i, program := range programs { // these clients stay
		s.command(s.runWith(program, settings{Index: 4, ClientPort: 7401 + i, Store: s.store}), loadCommand, s.loaded)
	}
	for i := range programs { // a member of each release
		s.killOne(i)
		s.partitionOne(i)
	}
	for _, next := range []string{"", programs[0]} {
		require.Zero(t, s.deploy("beside clients of each release", next).overlaps)
	}
}
