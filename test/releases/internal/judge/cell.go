package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/releases/internal/history"
	"railyard/test/releases/internal/program"
)

// checkCell checks what the healthy nodes of a cell may expect beside the troubled one.
func (r *run) checkCell() {
	for node := program.Bystander; node < len(r.Nodes); node++ {
		r.checkCaller(node)
	}
	r.checkGoodbye()
	r.checkNeighbor()
	r.checkWarnings()
}

// hubAbsence returns the time from the start of the hub's Shutdown until its next process is in reach, if there is any.
func (r *run) hubAbsence() []span {
	if s, ok := r.absence(program.Hub, program.Bystander); ok {
		return []span{s}
	}
	return nil
}

// checkCaller checks that the hub's idle actor answers at once, or else its next process. A call fails only if that takes OutageLimit.
func (r *run) checkCaller(node int) {
	hub := r.h.Nodes[program.Hub]
	for _, m := range r.bySender[node] {
		wait := span{m.Offered, cmp.Or(m.Completed, m.Failed, r.h.End)}
		overdue := hub.Leaving != 0 && m.Failed >= hub.Leaving+stuckAfter-prompt && m.Offered < cmp.Or(hub.Back, never)
		switch {
		case m.Failed != 0 && (m.Unknown || !overdue):
			r.report(Harms, "%v failed at %v: %s", m, m.Failed, m.Cause)
		case wait.without(r.hubAbsence()) > prompt:
			r.report(Harms, "%v took until %v", m, wait.to)
		}
	}
}

// checkGoodbye checks that the bystander gets Terminated as soon as the hub has drained its requests, and only in Shutdown.
func (r *run) checkGoodbye() {
	leaving, told := cmp.Or(r.h.Nodes[program.Hub].Leaving, never), cmp.Or(r.h.Nodes[program.Bystander].Terminated, never)
	switch {
	case told < leaving:
		r.report(Harms, "the bystander got Terminated at %v, while the hub ran", told)
	case told > r.drained(leaving)+2*prompt:
		r.report(Withholds, "the bystander had no Terminated for %v after Shutdown began", min(told, r.h.End)-leaving)
	}
}

// drained returns when the hub's drain has to end. All peers share that, because a handler may need any of them. It lasts until the
// accepted calls have ended, until none has made progress for ShutdownWait, or for OutageLimit.
func (r *run) drained(leaving time.Duration) time.Duration {
	var progress []time.Duration
	for _, m := range r.all {
		if m.To == program.Hub && m.Op.Calls() && m.Arrived != 0 && m.Arrived < leaving {
			progress = append(progress, cmp.Or(m.Done, never), m.Completed)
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

// gaps returns the times between the messages, replies and gets that a node got from the hub.
func gaps(h *history.History, node int) (spans []span) {
	var times []time.Duration
	for _, m := range h.Messages {
		if m.Done != 0 && (m.To == node || m.From == node && m.Op == program.Get) {
			times = append(times, m.Done)
		}
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		spans = append(spans, span{times[i-1], times[i]})
	}
	return spans
}

// checkNeighbor checks that the troubled node holds up a healthy client, subscriber or reader at most once, and only as long as it may.
func (r *run) checkNeighbor() {
	allowed := r.allowedStall()
	for _, gap := range gaps(r.h, program.Neighbor) {
		stall := gap.without(r.hubAbsence()) - patience
		if stall > allowed {
			r.report(Harms, "the neighbor got nothing from %v to %v", gap.from, gap.to)
		}
		if stall > 0 {
			allowed = 0
		}
	}
}

// allowedStall returns how long the actor that serves the neighbor may wait for the troubled node.
func (r *run) allowedStall() time.Duration {
	c := r.Cell
	switch {
	case c.Shape != program.Server && c.Shape != program.Publisher, c.Trouble == program.Healthy:
		return 0
	case c.Trouble == program.CutOff:
		return r.Outages[0].For + redial
	case c.Trouble == program.Slow && c.Shape == program.Server: // it answers the slow client's requests first
		return never
	case c.Trouble == program.Slow:
		return 0
	case c.Shape == program.Publisher, c.Trouble == program.Silent:
		return stuckAfter
	case r.shutsDown(program.Troubled):
		return 0
	}
	return ceiling
}

// foundNoHub reports whether a node first dialed between the hub's two processes, so that it could not know of the goodbye.
func (r *run) foundNoHub(node int) bool {
	hub := r.h.Nodes[program.Hub]
	return hub.Gone != 0 && span{hub.Gone - r.roundTrips(pair{node, program.Hub}), hub.Back}.contains(r.bySender[node][0].Offered)
}

// checkWarnings checks that a node warns only if it meets trouble or a failure, and that one which keeps running warns of lost messages.
func (r *run) checkWarnings() {
	clean := slices.Contains([]program.Trouble{program.Healthy, program.Stopped, program.Restarted}, r.Cell.Trouble)
	for node, n := range r.h.Nodes {
		failed, lost := false, false
		for _, m := range r.all {
			failed = failed || m.Failed != 0 && (m.From == node || m.To == node && n.Leaving != 0)
			lost = lost || m.Failed != 0 && m.From == node && m.Op == program.Post
		}
		warnings := n.Warnings
		if node >= program.Newcomer && r.foundNoHub(node) {
			warnings = slices.DeleteFunc(slices.Clone(warnings), func(w string) bool { return w == "cannot connect to peer" })
		}
		switch {
		case len(warnings) > 0 && !failed && (clean || node > program.Troubled):
			r.report(Alarms, "node %d has lost nothing, and warns: %q", node, warnings)
		case len(n.Warnings) == 0 && lost && n.Leaving == 0:
			r.report(Conceals, "node %d has lost messages, and logs no warning", node)
		}
	}
}
