// Package judge checks the history of a run against the contract for sending:
//
//  1. Within a session, an accepted message arrives once and in order, or is reported (delivery.go).
//  2. A sender without room waits; AskAsync is queued or refused (failures.go, memory.go).
//  3. A wait fails only at its deadline, at the session's end, or when the actor has processed nothing for 30 s (failures.go).
//  4. Unprocessed messages take about MaxMemory (memory.go).
//  5. A slow or stuck actor delays only its senders, until backlogs hold half of a window or of MaxMemory. Replies and control messages
//     always pass (progress.go).
//  6. Flush and Shutdown wait for earlier messages, under sentence 3 (failures.go, ending.go).
//  7. Shutdown returns nil only if those have arrived (ending.go).
//  8. No sender starves (progress.go).
//  9. An actor that waits for credit is not stuck (credit.go).
//  10. A peer that has gone holds up a sender once, and not again until it has connected (absence.go).
//  11. In Shutdown, no peer waits for another (visitors.go; cell.go checks the gaps and warnings in the table of programs).
//  12. Shutdown lets actors handle the one-way messages that have arrived, and reports the rest (mailboxes.go).
//
// Six principles, which docs/internals/flow-control.md explains, settle what those sentences leave open:
//
//  1. A node gives up on a peer only on fresh evidence. After a pause of more than OutageLimit, a peer counts as new, unless it has held
//     up a sender: the node then keeps looking for it (absence.go).
//  2. Whoever waits is not stuck, and a leaving process whose flush makes progress is not away (credit.go, visitors.go).
//  3. A node confirms only what its application can still use (uploads.go). Shutdown finishes the gets that have reached it. It cancels or
//     refuses puts with a known outcome (failures.go).
//  4. No call outlives Shutdown, and an error matches DeadlineExceeded only if the caller's context has ended (ending.go, failures.go).
//     A stream ends with io.EOF only if its writer has closed it (mailboxes.go).
//  5. A message is confirmed only when it is in the mailbox, decoded. So a message has arrived only then (delivery.go, documents.go).
//  6. A message outlives its session only if it never left, only for the address and the name that its sender gave, and within the
//     budget. Any other is reported (focused.go).
//
// Each exemption names the sentence, the principle or the accepted cost that allows it, or quotes
// docs/internals/flow-control.md or docs/internals/shutdown.md.
//
// It uses only what an application can observe, and the faults that the program injects. Of a message from a node of an earlier release,
// it judges only what the receiver does.
package judge

import (
	"fmt"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// Fault is a kind of finding.
type Fault string

// The faults.
const (
	Corrupts  Fault = "corrupts"  // a message is changed, repeated or out of order, or arrives after failing as not sent
	Vanishes  Fault = "vanishes"  // a message neither arrives nor is reported
	Overtakes Fault = "overtakes" // Terminated or a flush passes an earlier message
	GivesUp   Fault = "gives-up"  // a send or call fails without a cause that the contract allows
	Abandons  Fault = "abandons"  // so does a message that Shutdown should have waited for
	Conceals  Fault = "conceals"  // Shutdown returns nil after a loss
	Complains Fault = "complains" // Shutdown returns an error although nothing went wrong
	Stalls    Fault = "stalls"    // a message waits although it has room
	Starves   Fault = "starves"   // a sender gets no turn at a busy actor
	Hangs     Fault = "hangs"     // a wait outlasts what should have ended it
	Hoards    Fault = "hoards"    // a node holds too much
	Clings    Fault = "clings"    // a send waits for a peer that is known to have gone
	Lingers   Fault = "lingers"   // Shutdown does so, or waits for nothing
	Withholds Fault = "withholds" // a healthy peer's goodbye waits for another peer
	Harms     Fault = "harms"     // a healthy peer is held up, or its call fails
	Alarms    Fault = "alarms"    // a node warns although nothing went wrong
	CutsOff   Fault = "cuts-off"  // Shutdown does not finish a get or its own put, or leaves a put's outcome unknown
	Deceives  Fault = "deceives"  // an upload succeeds, but the application does not get to use its bytes; or a cut stream has an EOF
	Outlives  Fault = "outlives"  // a call has not returned although its node has shut down
	Misleads  Fault = "misleads"  // an error matches DeadlineExceeded although no deadline has passed
	Strays    Fault = "strays"    // a message outlives its session for another address, or for an actor that no later process has
	Stutters  Fault = "stutters"  // an error names its peer twice, or repeats a clause
	Remembers Fault = "remembers" // a cell with a past has another result than without

	Lags Fault = "lags" // a group's throughput is well below an earlier release's
)

// Finding is a breach of the contract.
type Finding struct {
	Fault Fault
	Text  string
}

const (
	// stuckAfter is the contract's limit for an actor without progress, and also the default OutageLimit.
	stuckAfter = 30 * time.Second
	// ceiling is the default Health.Ceiling, and shutdownWait the default ShutdownWait.
	ceiling      = 2 * time.Second
	shutdownWait = 5 * time.Second
	// instant covers events that happen at the same virtual time, in any order.
	instant = time.Millisecond
	// prompt is the time that a node may take to act on a timer, or on what its peer has seen.
	prompt = time.Second
	// patience is how long a message with room may wait. A silent peer may keep its credit for about a second.
	patience = 3 * time.Second
	// redial is how long the rails may take to return after an outage or a restart.
	redial = 6 * time.Second
	// lookFor is how long after its last send a node keeps looking for a peer that has held up a sender.
	lookFor = time.Hour
	// never is later than every event.
	never = 24 * time.Hour
)

// run is a history with its program, and the findings so far.
type run struct {
	*program.Program
	h *history.History
	// partner is the release of the old nodes.
	partner string
	index
	waitsAt map[int][]span // the results of creditWaits
	found   []Finding
	tally   Tally
}

// Contract returns the findings about a run whose old nodes had the release partner, and counts what became of its messages.
func Contract(p *program.Program, h *history.History, partner string) ([]Finding, Tally) {
	r := &run{Program: p, h: h, partner: partner, index: newIndex(h), waitsAt: make(map[int][]span)}
	r.checkDelivery()
	r.checkUploads()
	r.checkStreamEnds()
	r.checkFailures()
	r.checkErrors()
	r.checkProgress()
	r.checkWaits()
	r.checkDeparted()
	r.checkFlushes()
	r.checkShutdowns()
	r.checkMemory()
	if p.Cell != nil {
		r.checkCell()
	}
	return r.found, r.tally
}

func (r *run) report(fault Fault, format string, args ...any) {
	for i, arg := range args {
		if d, ok := arg.(time.Duration); ok {
			args[i] = d.Round(time.Millisecond)
		}
	}
	r.found = append(r.found, Finding{fault, fmt.Sprintf(format, args...)})
}

// ours reports whether all those nodes run the release that is being judged.
func (r *run) ours(nodes ...int) bool {
	for _, node := range nodes {
		if r.Nodes[node].Old {
			return false
		}
	}
	return true
}

// Tally counts messages by what became of them.
type Tally struct {
	Messages, Arrived int
	// Failed counts those of the judged nodes that have failed for each cause that the contract allows.
	Failed [causes]int
}

// Add adds another run's counts.
func (t *Tally) Add(other Tally) {
	t.Messages += other.Messages
	t.Arrived += other.Arrived
	for c, n := range other.Failed {
		t.Failed[c] += n
	}
}

func (t Tally) String() string {
	return fmt.Sprintf("%d of %d messages arrived; failures: %d at a deadline, %d at a session's end, %d at a stuck actor",
		t.Arrived, t.Messages, t.Failed[deadline], t.Failed[sessionEnd], t.Failed[stuckActor])
}
