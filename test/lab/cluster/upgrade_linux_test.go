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

	"railyard/test/internal/counters"
)

// The releases with package membership.
const (
	v10 = "6a895bd4"
	v11 = "5d44bc37"
)

// buildEarlier returns this package's member program, built with a release.
func buildEarlier(t *testing.T, commit string) string {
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
	run("../../..", "git", "archive", "--output", filepath.Join(tree, "release.tar"), commit)
	run(tree, "tar", "--no-same-owner", "-xf", "release.tar")
	run(".", "cp", "member_linux_test.go", dir)
	run(".", "cp", "-r", "../../internal/counters", filepath.Join(tree, "test", "internal"))
	run(dir, "go", "test", "-c", "-trimpath", "-vet=off", "-o", "member", "member_linux_test.go")
	return filepath.Join(dir, "member")
}

// deploy restarts each member with a program, and returns the worst figures of a step.
func (s *site) deploy(name, program string) (worst step) {
	for i := range members {
		if err := s.processes[i].Stop(s.t.Context()); err != nil {
			require.NotEmpty(s.t, s.programs[i], "%v", err) // v0.10.0 may give up on its grains
		}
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
	t.Run("v0.10.0", func(t *testing.T) { upgradeAndRollBack(t, v10, counters.Nested) })
	t.Run("v0.11.0", func(t *testing.T) { upgradeAndRollBack(t, v11, counters.Busy) })
}

func upgradeAndRollBack(t *testing.T, commit string, loaded int) {
	s, earlier := newSite(t), buildEarlier(t, commit)
	s.programs = [members]string{earlier, earlier, earlier, earlier, earlier}
	s.startAll(loaded)
	alone := s.deploy("alone", earlier)
	for _, worst := range []step{s.deploy("upgrade", ""), s.deploy("rollback", earlier)} {
		// Each figure depends on which calls are in flight, so the limits only catch a step that is clearly worse.
		assert.LessOrEqual(t, worst.slowest, alone.slowest+2*time.Second)
		assert.LessOrEqual(t, len(worst.failures), 2*len(alone.failures)+10)
		assert.LessOrEqual(t, worst.overlaps, 2*alone.overlaps)
	}
}

func TestMixedReleasesUnderFaults(t *testing.T) {
	s, programs := newSite(t), []string{buildEarlier(t, v10), buildEarlier(t, v11), ""}
	s.programs = [members]string(append(programs, programs[1:]...))
	s.startAll(counters.Awaiting)
	for i, program := range programs { // these clients stay
		s.command(s.runWith(program, settings{Index: 4, ClientPort: 7401 + i, Store: s.store}), loadCommand, s.loaded)
	}
	for i := range programs { // a member of each release
		s.killOne(i)
		s.partitionOne(i)
	}
	for _, next := range []string{"", programs[1]} {
		require.Zero(t, s.deploy("beside clients of each release", next).overlaps)
	}
}
