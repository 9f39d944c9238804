package judge

import (
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// checkCell checks what the healthy nodes of a cell may expect beside the troubled one.
func (r *run) checkCell() {
	for node := program.Bystander; program.IsVisitor(node); node++ {
		r.checkVisitor(node)
	}
	r.checkGoodbye()
	r.checkNeighbor()
	r.checkWarnings()
	r.checkCarried()
	if r.Cell.Documents {
		r.checkDocuments()
	}
	switch r.Cell.Shape {
	case program.Import:
		r.checkOtherClient()
	case program.Archive:
		r.checkBudget()
	default:
	}
}

// hubAbsence returns the time from the start of the hub's Shutdown until its next process is in reach, if there is any.
func (r *run) hubAbsence(node int) []span {
	if s, ok := r.absence(program.Hub, node); ok {
		return []span{s}
	}
	return nil
}

// gaps returns the times between the messages, replies, puts and gets with which the hub has served a node.
func gaps(h *history.History, node int) (spans []span) {
	var times []time.Duration
	for _, m := range h.Messages {
		if m.Done != 0 && (m.To == node || m.From == node && node == program.Neighbor && oneSided(&m)) {
			times = append(times, m.Done)
		}
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		spans = append(spans, span{times[i-1], times[i]})
	}
	return spans
}

// checkNeighbor checks that each troubled node holds up a healthy client, subscriber or reader at most once, and only as long as it may.
func (r *run) checkNeighbor() {
	allowed, turns := r.allowedStall(), len(r.Cell.TroubledNodes())
	usual := patience
	if r.Cell.Shape == program.Rounds {
		usual += program.RoundGap
	}
	if r.Cell.Shape == program.Server { // sentence 2: the requests share a mailbox, and a reply has credit once earlier ones are decoded
		usual += r.replyDecoding(program.Troubled)
	}
	for _, gap := range gaps(r.h, program.Neighbor) {
		stall := gap.without(r.hubAbsence(program.Neighbor)) - usual
		if stall > time.Duration(turns)*allowed {
			r.report(Harms, "the neighbor got nothing from %v to %v", gap.from, gap.to)
		}
		for ; stall > 0 && turns > 0 && allowed != never; turns-- {
			stall -= allowed
		}
	}
}

// allowedStall returns how long the actor that serves the neighbor may wait for the troubled node.
func (r *run) allowedStall() time.Duration {
	c := r.Cell
	slow := c.Trouble == program.Slow || c.Trouble == program.SlowLink
	publishes := c.Shape == program.Publisher || c.Shape == program.Rounds
	switch {
	case c.Shape != program.Server && !publishes, c.Trouble == program.Healthy:
		return 0
	case c.Trouble == program.CutOff: // sentence 2
		return r.outages(pair{program.Hub, program.Troubled})[0].length()
	case slow && c.Shape == program.Server: // sentence 2: the requests share a mailbox, so each waits its turn
		return never
	case slow && c.Shape == program.Rounds: // sentence 2: a burst is more than there is room for
		return never
	case slow:
		return 0
	case publishes, c.Trouble == program.Silent: // sentence 10, and the accepted cost of a publisher
		return stuckAfter
	case r.shutsDown(program.Troubled):
		return 0
	}
	return ceiling // a reply to a peer that refuses connections "fails within Health.Ceiling"
}

// foundNoHub reports whether a node first dialed between the hub's two processes, so that it could not know of the goodbye.
func (r *run) foundNoHub(node int) bool {
	hub := r.h.Nodes[program.Hub]
	return hub.Gone != 0 && span{hub.Gone - r.roundTrips(pair{node, program.Hub}), hub.Back}.contains(r.bySender[node][0].Offered)
}

// warranted reports whether a node has met the condition that docs/reference/warnings.md gives for a warning, although it
// has lost nothing.
func (r *run) warranted(node int, warning string) bool {
	switch warning {
	case "cannot connect to peer":
		return r.Nodes[node].Fate == program.Finishes && r.foundNoHub(node) // the newcomers, and short jobs
	case "rail has never connected; still retrying": // for rail.Config.ReportAfter, which the pauses between its attempts can add up to
		const reportAfter = 5 * time.Second
		return r.warranted(node, "cannot connect to peer") && r.met(pair{node, program.Hub})-r.bySender[node][0].Offered >= reportAfter
	case "an actor is stuck or too slow for its messages": // "A message has waited for 10 s."
		return slices.ContainsFunc(r.all, func(m *history.Message) bool {
			return m.To == node && m.Arrived != 0 && m.Started-m.Arrived >= 10*time.Second
		})
	}
	return false
}

// checkWarnings checks that a node warns only if it meets trouble or a failure, and that one which keeps running warns of lost messages.
func (r *run) checkWarnings() {
	clean := slices.Contains([]program.Trouble{program.Healthy, program.Stopped, program.Restarted}, r.Cell.Trouble)
	for node, n := range r.h.Nodes {
		failed, lost := false, false
		for _, m := range r.all {
			returned := program.IsVisitor(m.From) && (oneSided(m) || m.Op == program.Stream) // the caller has the error
			failed = failed || m.Failed != 0 && !returned && (m.From == node || m.To == node && n.Leaving != 0)
			lost = lost || m.Failed != 0 && m.From == node && m.Op == program.Post
		}
		warnings := slices.DeleteFunc(slices.Clone(n.Warnings), func(w string) bool { return r.warranted(node, w) })
		meetsTrouble := node == program.Hub || slices.Contains(r.Cell.TroubledNodes(), node)
		cutOff := r.Cell.Blip && (node == program.Hub || node == program.Bystander)
		switch {
		case len(warnings) > 0 && !failed && !cutOff && (clean || !meetsTrouble):
			r.report(Alarms, "node %d has lost nothing, and warns: %q", node, warnings)
		case len(n.Warnings) == 0 && lost && n.Leaving == 0:
			r.report(Conceals, "node %d has lost messages, and logs no warning", node)
		}
	}
}
