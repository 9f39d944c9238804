package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// checkVisitor checks that the hub serves a visitor at once, or else its next process does. No cell's Shutdown is without progress for
// long enough that a visitor may give up on it (principle 2).
func (r *run) checkVisitor(node int) {
	explained := append(r.hubAbsence(node), r.outages(pair{node, program.Hub})...) // sentence 2
	for _, m := range r.bySender[node] {
		wait := span{m.Offered, min(result(m), r.exit(m))}
		switch {
		case m.Failed != 0 && !r.visitMayFail(m):
			r.report(Harms, "%v failed at %v: %s", m, m.Failed, m.Cause)
		case wait.without(explained) > prompt:
			r.report(Harms, "%v took until %v", m, wait.to)
		}
	}
	if n := r.h.Nodes[node]; n.Error != "" && !r.leftDuringRestart(node) && !r.sentTooLate(node) {
		r.report(Harms, "the Shutdown of node %d returned: %s", node, n.Error)
	}
}

// result returns when a call was answered, anything else was processed, or either failed.
func result(m *history.Message) time.Duration {
	if m.Op.Calls() {
		return cmp.Or(m.Completed, m.Failed, never)
	}
	return cmp.Or(m.Done, m.Failed, never)
}

// visitMayFail reports whether the contract allows the failure of what a visitor has sent.
func (r *run) visitMayFail(m *history.Message) bool {
	hub, p := r.h.Nodes[program.Hub], pairOf(m)
	switch {
	case r.senderLeft(m):
		return true
	case hub.Leaving == 0 || m.Failed < hub.Leaving:
		return false
	case r.leftDuringRestart(m.From) && m.Failed >= r.h.Nodes[m.From].Leaving:
		return true
	case overlaps(r.unaware(m.From), span{m.Offered, m.Offered}): // sentences 1 and 3: it has entered a session that had ended
		return true
	case m.Op == program.Put: // checkFailures judges it by principle 3
		return true
	case m.Op.Calls(): // "A call that is sent just before its node learns of the shutdown fails as not run."
		return !m.Unknown && m.Offered <= hub.Leaving+r.roundTrips(p)
	}
	// Sentences 1 and 3: it has crossed the goodbye.
	goodbye := min(cmp.Or(r.h.Nodes[program.Bystander].Terminated, never), r.goodbyeDue())
	return m.Offered <= goodbye+r.roundTrips(p)
}

// leftDuringRestart reports whether a visitor has the accepted cost of a job that shuts down while its collector restarts. One that
// flushes first has not.
func (r *run) leftDuringRestart(node int) bool {
	flushed := slices.ContainsFunc(r.bySender[node], func(m *history.Message) bool { return m.Op == program.Flush })
	return !flushed && overlaps(r.hubAbsence(node), span{r.h.Nodes[node].Leaving, r.h.Nodes[node].Gone})
}

// sentTooLate reports whether a visitor has lost a one-way message that it sent after its own Shutdown had begun. Shutdown returns an
// error for each message that it loses.
func (r *run) sentTooLate(node int) bool {
	return slices.ContainsFunc(r.bySender[node], func(m *history.Message) bool {
		return m.Op == program.Post && m.Failed != 0 && m.Offered >= r.h.Nodes[node].Leaving
	})
}

// unaware returns the times in which an outage keeps a node from learning of the hub's Shutdown. If the hub has exited before the node can
// ask it, that looks like a crash, and only the next process tells (the accepted cost "A crash is noticed after OutageLimit").
func (r *run) unaware(node int) []span {
	spans, hub := r.outages(pair{node, program.Hub}), r.h.Nodes[program.Hub]
	for i, s := range spans {
		if s.contains(hub.Gone) {
			spans[i].to = max(s.to, hub.Back+redial)
		}
	}
	return spans
}

// checkGoodbye checks that the bystander gets Terminated as soon as the hub has drained its requests, and only in Shutdown (sentence 11).
// If it is cut off then, a refused handshake tells it the same.
func (r *run) checkGoodbye() {
	leaving, n := cmp.Or(r.h.Nodes[program.Hub].Leaving, never), r.h.Nodes[program.Bystander]
	told, due := cmp.Or(n.Terminated, never), r.goodbyeDue()
	for _, outage := range r.unaware(program.Bystander) {
		due = max(due, outage.to)
	}
	switch {
	case told < min(leaving, cmp.Or(n.Leaving, never)):
		r.report(Harms, "the bystander got Terminated at %v, while the hub ran", told)
	case told > due:
		r.report(Withholds, "the bystander had no Terminated for %v after Shutdown began", min(told, r.h.End)-leaving)
	}
}

func (r *run) goodbyeDue() time.Duration {
	return r.drained(cmp.Or(r.h.Nodes[program.Hub].Leaving, never)) + 2*prompt
}

// drained returns when the hub's drain has to end. All peers share that, because a handler may need any of them. It lasts until the
// accepted calls have ended, until none has made progress for ShutdownWait, or for OutageLimit. A document is waited for from the time
// at which it is on its way, whether it is a call or a message for a spawned actor.
func (r *run) drained(leaving time.Duration) time.Duration {
	var progress []time.Duration
	for _, m := range r.all {
		if m.To == program.Hub && m.Op.Calls() && m.Arrived != 0 && m.Arrived < leaving {
			progress = append(progress, cmp.Or(m.Done, never), m.Completed)
			if m.Done != 0 && r.byCall[m.ID] == nil { // its actor has deferred the answer
				progress = append(progress, never)
			}
		}
		document := r.Flows[m.Flow].DecodeRate != 0 && (m.Op.Calls() || r.spawned(m))
		if document && m.To == program.Hub && m.Offered < leaving && (span{leaving, r.h.Nodes[program.Hub].Gone}).contains(m.Arrived) {
			progress = append(progress, m.Arrived)
		}
	}
	slices.Sort(progress)
	end := leaving
	for _, at := range progress {
		if at > end+shutdownWait {
			end += shutdownWait
			break
		}
		end = max(end, at)
	}
	return min(end, leaving+stuckAfter)
}
