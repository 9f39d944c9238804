package testenv

import (
	"flag"
	"os"
	"testing"
)

// Tier is how thorough a run of the tests is. Each tier includes the tests of the lower ones.
type Tier int

const (
	// Plain is go test without further settings.
	Plain Tier = iota
	// Merge is RAILYARD_TIER=merge, which .ci/run sets. It adds slow tests.
	Merge
	// Release is RAILYARD_TIER=release, which .ci/run --long sets, or RAILYARD_FULL=1 alone. It adds the slowest tests, and those that
	// need a quiet machine.
	Release
)

// AtLeast reports whether this run includes a tier.
func AtLeast(t testing.TB, tier Tier) bool {
	t.Helper()
	name := os.Getenv("RAILYARD_TIER")
	current, known := map[string]Tier{"": Plain, "merge": Merge, "release": Release}[name]
	switch {
	case !known:
		t.Fatalf("RAILYARD_TIER is %q, want merge or release", name)
	case name == "" && os.Getenv("RAILYARD_FULL") == "1":
		current = Release
	}
	return current >= tier
}

// SkipBelow skips a test unless this run includes a tier. A test that -run selects is never skipped.
func SkipBelow(t testing.TB, tier Tier) {
	t.Helper()
	selected := flag.Lookup("test.run").Value.String() != ""
	if !AtLeast(t, tier) && !selected {
		how := [...]string{Merge: "with RAILYARD_TIER=merge", Release: "with RAILYARD_TIER=release"}
		t.Skip("runs " + how[tier])
	}
}
