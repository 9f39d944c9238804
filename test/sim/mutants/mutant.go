package main

import "slices"

// mutant is one deliberate bug.
type mutant struct {
	name string
	// rule is the protocol rule or the guarantee that it breaks: "14", "P4".
	rule string
	// bug says what goes wrong while it is active.
	bug string
	// simulator is the package of the command that must catch it. The default is ./test/sim.
	simulator string
	// profile, if set, is the simulator's profile that makes the bug likely to show.
	profile string
	edits   []edit
}

// edit replaces a text in one file. In the new text, «on» is true while the mutant is active, and «old» stands for the old text. See
// mutation.Edit.
type edit struct{ file, old, new string }

// The files that are mutated.
const (
	ackFile       = "endpoint/session/ack.go"
	aheadFile     = "endpoint/session/group.go"
	cancelFile    = "endpoint/session/cancel.go"
	controlFile   = "endpoint/session/control.go"
	deliverFile   = "endpoint/session/assembly.go"
	epochFile     = "endpoint/session/epoch.go"
	fillFile      = "endpoint/session/plan.go"
	handshakeFile = "endpoint/session/handshake.go"
	getFile       = "endpoint/session/get.go"
	laneFile      = "endpoint/session/lane.go"
	messageFile   = "endpoint/session/message.go"
	onesidedFile  = "endpoint/session/rdma_write.go"
	exposedFile   = "endpoint/session/rdma_expose.go"
	operationFile = "endpoint/session/operations.go"
	recordFile    = "endpoint/session/op.go"
	receiveFile   = "endpoint/session/read.go"
	sumsFile      = "endpoint/session/checksum.go"
	segmentFile   = "endpoint/session/segment.go"
	sessionFile   = "endpoint/session/session.go"
	retireFile    = "endpoint/session/retire.go"
	targetFile    = "endpoint/session/payload.go"
	healthFile    = "rail/health.go"
	planFile      = "rma/plan.go"
	regionFile    = "rma/region.go"
	tableFile     = "rma/table.go"
)

// mutants is the whole list.
func mutants() []mutant {
	return slices.Concat(countMutants, retireMutants, orderMutants, cancelMutants, memoryMutants, getMutants, healthMutants,
		oneSidedMutants, epochMutants, sumMutants, vectorMutants, faultMutants, steeringMutants, outcomeMutants)
}
