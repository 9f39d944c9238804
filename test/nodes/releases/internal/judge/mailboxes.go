package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// confirmed returns the one-way messages that a node's first process had to handle after its Shutdown had begun.
func (r *run) confirmed(node int) (list []*history.Message) {
	n := r.h.Nodes[node]
	for _, m := range r.all {
		oneWay := m.Op == program.Post || m.Op == program.Send || m.Op == program.Try
		carried := n.Back != 0 && m.Started > n.Back // principle 6
		if m.To == node && oneWay && m.Call == history.None && m.Failed == 0 && !carried &&
			m.Arrived != 0 && m.Arrived < n.Gone && cmp.Or(m.Done, never) > n.Leaving {
			list = append(list, m)
		}
	}
	return list
}

// checkMailboxes checks that Shutdown waits for the confirmed messages while actors handle them, and reports the rest (sentence 12).
// It reports whether any were left.
func (r *run) checkMailboxes(node int) bool {
	n, limit := r.h.Nodes[node], r.Nodes[node].Limit
	var left []*history.Message
	handled := make(map[mailbox]time.Duration)
	for _, m := range r.confirmed(node) {
		if cmp.Or(m.Done, never) > n.Gone {
			left = append(left, m)
		} else {
			handled[mailboxOf(m)] = max(handled[mailboxOf(m)], m.Done)
		}
	}
	if len(left) == 0 {
		return false
	}
	if n.Lost < len(left) {
		r.report(Vanishes, "node %d has left %d messages unhandled, such as %v, and counts %d as lost", node, len(left), left[0], n.Lost)
	}
	// The accepted cost of a message that reaches a spawned actor after its pill: it is only counted.
	left = slices.DeleteFunc(left, func(m *history.Message) bool { return r.spawned(m) && m.Arrived > n.Leaving })
	if len(left) > 0 && n.Error == "" {
		r.report(Conceals, "the Shutdown of node %d returned nil at %v, and %v was not handled", node, n.Gone, left[0])
	}
	for _, m := range left {
		stalled := n.Gone+instant >= max(handled[mailboxOf(m)], n.Leaving)+shutdownWait
		if !stalled && !r.pooled(m) && n.Gone+instant < n.Leaving+cmp.Or(limit, stuckAfter) { // a pool's mailboxes count as one
			r.report(Abandons, "the Shutdown of node %d returned at %v, without waiting for %v", node, n.Gone, m)
			break
		}
	}
	return true
}

// checkStreamEnds checks that only a stream which its writer has closed ends with io.EOF (principle 4).
func (r *run) checkStreamEnds() {
	for _, m := range r.all {
		if m.EOF != 0 && r.ours(m.From) && !r.Flows[m.Flow].Redials {
			r.report(Deceives, "the stream of %v ended with io.EOF at %v, although its writer never closed it", m, m.EOF)
		}
	}
}
