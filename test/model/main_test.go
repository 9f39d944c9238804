package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
	"railyard/test/model/explore"
	"railyard/test/model/internal/presence"
)

// The rules hold, and each one that is left out is caught. RAILYARD_FULL walks all states.
func TestRules(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, design := range designs {
		t.Run(name, func(t *testing.T) {
			limit := 40_000
			switch {
			case os.Getenv("RAILYARD_FULL") == "1":
				limit = explore.Full
			case name == "recall":
				limit = 80_000
			case name == "quorum": // it has many settings, and tries every partition of each state
				limit = 10_000
			}
			require.Empty(t, design.Judge(limit, t.Output()))
		})
	}
}

func TestEverySequenceOfUpToFiveEventsKeepsTheContract(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for length := 1; length <= 5; length++ {
		_, err := presence.Check(length)
		require.NoError(t, err)
	}
}
