package main

import (
	"time"

	"railyard/internal/support/load"
	"railyard/test/internal/nodeproc"
)

// The commands of a node's process.
const (
	// prepareCommand creates this node's side of a workload. The peer may send from then on.
	prepareCommand nodeproc.Command[request, report] = "prepare"
	// beginCommand connects to the peer and starts sending, and haltCommand stops sending.
	beginCommand nodeproc.Command[request, report] = "begin"
	haltCommand  nodeproc.Command[request, report] = "halt"
	// reportCommand returns the counters. verifyCommand first checks the contents of the memory.
	reportCommand nodeproc.Command[request, report] = "report"
	verifyCommand nodeproc.Command[request, report] = "verify"
	closeCommand  nodeproc.Command[request, report] = "close"
	// peerKilledCommand waits until the node has noticed the peer's death, then verifies and closes the workload.
	peerKilledCommand nodeproc.Command[request, report] = "peer killed"
	// connectCommand connects to an address without a workload, which tells a peer that this node has restarted.
	connectCommand nodeproc.Command[string, nodeproc.None]      = "connect"
	measureCommand nodeproc.Command[nodeproc.None, measurement] = "measure"
)

type faultsConfig struct {
	Name    string
	Rails   []string
	Secret  []byte
	Seed    uint64
	PutRate float64 // bytes per second, for each direction of a pair
}

// request selects a workload by the name of its peer. Each command reads the other fields that it needs.
type request struct {
	Peer    string
	Address string // of the peer
	Number  int    // of the workload
	// Ledger is a file in which the node records its last received messages, so that they are known after it is killed.
	Ledger   string
	Arrived  []uint64 // the killed peer's ledger
	KilledAt time.Time
}

// report is one node's account of a workload.
type report struct {
	Report  load.Report
	Parting load.Parting
	// Terminated counts the notifications of a watcher of one of the peer's actors, and Ended the EndpointDown events.
	Terminated, Ended int
	// Noticed describes how the node learned of its peer's death.
	Noticed string
}

// measurement describes an idle node. Its counters cover the whole life of the process.
type measurement struct {
	Usage        usage
	RailFailures uint64
	MissedEvents uint64
	Strays       uint64 // messages for a workload that has ended, or that a killed predecessor ran
}

// The parameters of a workload, which are the same at both ends.
const (
	actorPairs  = 3
	messageRate = 150
	putters     = 6
	slots       = 16
	slotSize    = 4<<20 + load.Scratch
	maxPut      = 2 << 20
	watch       = 600 * time.Millisecond
)
