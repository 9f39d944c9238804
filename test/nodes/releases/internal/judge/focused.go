package judge

import (
	"cmp"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// spawned reports whether a message is for an actor that its sender has spawned, whose name no other process has.
func (r *run) spawned(m *history.Message) bool {
	return m.Target != history.None && r.Targets[m.Target].Spawned
}

// checkCarried checks that a message outlives its session only for the address and the name that its sender gave (principle 6).
func (r *run) checkCarried() {
	for _, m := range r.all {
		gone := r.h.Nodes[m.To].Gone
		switch {
		case m.Strayed != 0:
			r.report(Strays, "%v reached a process that does not have its address at %v", m, m.Strayed)
		case r.spawned(m) && r.shutsDown(m.To) && gone != 0 && r.settled(m) > max(gone, m.Offered)+prompt:
			r.report(Strays, "%v was not reported when its worker's process ended at %v", m, gone)
		}
	}
}

// checkOtherClient checks that the neighbor's calls to an idle actor do not wait until another node's documents have been decoded. A node
// hides no such backlog in a mailbox (principle 5).
func (r *run) checkOtherClient() {
	for _, m := range r.bySender[program.Neighbor] {
		wait := span{m.Offered, min(result(m), r.h.End)}
		if wait.without(r.hubAbsence(m.From)) > 2*r.roundTrips(pairOf(m)) { // the first call connects
			r.report(Harms, "%v took until %v, although its actor had nothing to do", m, wait.to)
		}
	}
}

// checkResults checks that Terminated passes only the last few results for a watcher that takes no time. It passes what is in the mailbox,
// and such a watcher has there only what its node has just read together with it. A node hides no other backlog (principle 5).
func (r *run) checkResults(notice *history.Message) {
	const readTogether = 3
	passed := 0
	for _, m := range r.byParent[r.all[notice.Parent].Parent] {
		if notice.Started != 0 && m.Failed == 0 && cmp.Or(m.Started, never) > notice.Started {
			passed++
		}
	}
	if passed > readTogether {
		r.report(Overtakes, "Terminated came at %v, before %d results for an idle watcher", notice.Started, passed)
	}
}

// checkBudget checks the heap of a cell in which only the hub holds messages. docs/reference/limits.md allows it three times the larger of
// a quarter of MaxMemory and twice Window, and "Each peer can add 512 KiB and one message". Principle 6 adds nothing to that.
func (r *run) checkBudget() {
	largest := 0
	for _, f := range r.Flows {
		largest = max(largest, f.Size)
	}
	budget := 3*max(r.MaxMemory()/4, 2*r.Window()) + (len(r.Nodes)-1)*(512*program.KiB+largest)
	for _, sample := range r.h.Heap {
		if limit := budget + r.idleHeap(sample.At); sample.Bytes > limit {
			r.report(Hoards, "the heap is %s at %v, where the limits allow %s", program.Size(sample.Bytes), sample.At, program.Size(limit))
		}
	}
}

// idleHeap returns what the nodes of a cell need without messages, with a session between the hub and each that has not ended.
func (r *run) idleHeap(at time.Duration) (bytes int) {
	for _, n := range r.h.Nodes {
		bytes += perNode
		if cmp.Or(n.Gone, never) > at {
			bytes += 2 * r.Rails * perRail
		}
	}
	return bytes
}
