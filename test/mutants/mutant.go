package main

import "slices"

// mutant is one deliberate bug.
type mutant struct {
	name string
	// rule is the protocol rule or the guarantee that it breaks: "14", "P4".
	rule string
	// bug says what goes wrong while it is active.
	bug string
	// simulator is the package of the command that must catch it, and its subcommand if any. The default is ./test/sim.
	simulator string
	// args follow the flags that choose the seeds.
	args []string
	// profile, if set, is the simulator's profile that makes the bug likely to show.
	profile string
	edits   []edit
}

// edit replaces a text in one file. In the new text, «on» is true while the mutant is active, and «old» stands for the old text. See
// mutation.Edit.
type edit struct{ file, old, new string }

// The files that are mutated.
const (
	healthFile = "rail/health.go"
	planFile   = "rma/plan.go"
	regionFile = "rma/region.go"
	tableFile  = "rma/table.go"
)

// mutants is the whole list.
func mutants() []mutant {
	return slices.Concat(presenceMutants, lastCallMutants, decodeAckMutants,
		countMutants, retireMutants, orderMutants, cancelMutants, memoryMutants, getMutants, healthMutants,
		latenessMutants, oneSidedMutants, epochMutants, sumMutants, vectorMutants, faultMutants, steeringMutants, railsetMutants,
		outcomeMutants, probationMutants, trafficMutants, groupMutants, recallMutants, silenceMutants, sharingMutants, clusterMutants,
		hostMutants, topicMutants, durableMutants)
}
