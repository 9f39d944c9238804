package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/mutation"
	"railyard/internal/support/testenv"
)

// everything has the tests hunt the whole list, which takes minutes; without it they try one mutant.
const everything = "RAILYARD_MUTANTS"

// elsewhere are the rules that no code of session, rma or health can break, and where they are tested.
var elsewhere = map[string]string{
	"10": "a bug in the endpoint's actor is the endpoint's",
	"19": "TLS is the transport's",
	"22": "that the queue pair is destroyed is the transport's; that the session waits for it is rule 20",
}

func TestTheListFitsTodaysSource(t *testing.T) {
	root, err := mutation.ModuleRoot()
	require.NoError(t, err)
	require.NoError(t, mutation.Check(root, runnable(mutants())), "change the old texts of the mutants along with the code")
}

func TestEachMutantHasANameAndARule(t *testing.T) {
	known := make(map[string]bool)
	for _, m := range mutants() {
		assert.False(t, known[m.name], "two mutants are called %s", m.name)
		known[m.name] = true
		assert.NotEmpty(t, m.rule, m.name)
		assert.NotEmpty(t, m.bug, m.name)
		assert.NotEmpty(t, m.edits, m.name)
	}
}

func TestEachRuleHasAMutant(t *testing.T) {
	broken := make(map[string]bool)
	for _, m := range mutants() {
		broken[m.rule] = true
	}
	for rule := range strings.FieldsSeq("1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 P3 P4 P8") {
		assert.NotEqual(t, elsewhere[rule] != "", broken[rule], "rule %s needs a mutant, or a reason why there is none; not both", rule)
	}
}

func TestSimulatorCatchesMutants(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	r := mutation.Runner{Only: "cancel-decided-by-initiator", Seeds: 400, Timeout: 10 * time.Minute, Inconclusive: inconclusive}
	if os.Getenv(everything) != "" {
		r.Only = ""
	}
	results, err := r.Run(t.Context(), runnable(mutants()))
	require.NoError(t, err)
	for _, res := range results {
		assert.True(t, res.Caught, "%s survived: %v", res.Mutant.Name, res.Err)
	}
}
