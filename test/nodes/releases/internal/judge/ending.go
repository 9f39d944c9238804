package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// covered returns the messages that a flush or a fenced put has to wait for.
func (r *run) covered(flush *history.Message) (list []*history.Message) {
	for _, m := range r.byPair[pairOf(flush)] {
		if m.Accepted() && m.Returned < flush.Offered && m.Op != program.Stream {
			list = append(list, m)
		}
	}
	return list
}

// checkFlushes checks that a flush succeeds after the earlier messages have arrived, and soon after.
func (r *run) checkFlushes() {
	for _, flush := range r.all {
		if !flush.Op.Flushes() || !r.ours(flush.From) {
			continue
		}
		p := pairOf(flush)
		wait := span{flush.Offered, min(r.settled(flush), r.h.End)}
		for _, m := range r.covered(flush) {
			if flush.Completed != 0 && r.settled(m) > flush.Completed+instant {
				r.report(Overtakes, "%v succeeded at %v, before %v had arrived", flush, flush.Completed, m)
			}
			wait.from = max(wait.from, r.settled(m))
		}
		if rest := wait.without(r.interruptions(p)); rest > patience+r.roundTrips(p)+r.linkTime(p, wait) {
			r.report(Stalls, "%v ended at %v, %v after the earlier messages", flush, wait.to, rest)
		}
	}
}

func (r *run) checkShutdowns() {
	for node, n := range r.h.Nodes {
		switch {
		case !r.shutsDown(node) || !r.ours(node):
		case n.Gone == 0:
			r.report(Hangs, "the Shutdown of node %d began at %v, and has not returned by %v", node, n.Leaving, r.h.End)
		default:
			r.checkResult(node)
			r.checkDuration(node)
			r.checkOpenCalls(node)
		}
	}
}

// checkOpenCalls checks that no call of the API outlives its node's Shutdown (principle 4).
func (r *run) checkOpenCalls(node int) {
	gone := r.h.Nodes[node].Gone
	for _, m := range r.bySender[node] {
		returned := m.Returned
		if m.Op == program.Ask || oneSided(m) || m.Op.Flushes() {
			returned = cmp.Or(m.Completed, m.Failed)
		}
		if m.Op != program.Notice && m.Offered < gone && cmp.Or(returned, r.h.End) > gone+prompt {
			r.report(Outlives, "%v had not returned by %v, although Shutdown had at %v", m, cmp.Or(returned, r.h.End), gone)
		}
	}
}

// checkResult checks that Shutdown returns nil only if the earlier messages have arrived, and an error only if something went wrong.
func (r *run) checkResult(node int) {
	n, limit := r.h.Nodes[node], r.Nodes[node].Limit
	trouble := r.checkMailboxes(node) || limit != 0 && n.Gone+instant >= n.Leaving+limit
	for _, m := range r.bySender[node] {
		trouble = trouble || m.Failed != 0
		if !r.owed(m) || m.Op == program.Reply && r.all[m.Call].Failed != 0 {
			continue
		}
		switch arrived := m.Arrived != 0 && m.Arrived <= n.Gone+instant; {
		case arrived:
		case m.Op == program.Stream && (m.Arrived != 0 || n.Error != ""): // only its reader shows that it has arrived, and it has no report
		case n.Error == "":
			r.report(Conceals, "the Shutdown of node %d returned nil at %v, and %v had not arrived: %s", node, n.Gone, m, m.Cause)
		case m.Failed == 0 && m.Arrived == 0:
			r.report(Vanishes, "the Shutdown of node %d has not reported %v", node, m)
		}
	}
	for p := range r.byPair {
		if p.from == node || p.to == node {
			trouble = trouble || overlaps(r.interruptions(pair{node, p.from + p.to - node}), span{n.Leaving, n.Gone})
		}
	}
	if n.Error != "" && !trouble {
		r.report(Complains, "the Shutdown of node %d lost nothing, and returned: %s", node, n.Error)
	}
}

// checkDuration checks that Shutdown ends with its context, once it owes nothing, and when all that it waits for is stuck or dead.
func (r *run) checkDuration(node int) {
	const silentPeer = 2 * time.Second
	n, limit := r.h.Nodes[node], r.Nodes[node].Limit
	if limit != 0 && n.Gone > n.Leaving+limit+prompt {
		r.report(Hangs, "the Shutdown of node %d took %v, with a timeout of %v", node, n.Gone-n.Leaving, limit)
		return
	}
	finished, events, explained := r.shutdownWork(node)
	if idle := n.Gone - finished; idle > shutdownWait+max(silentPeer, limit/4)+patience {
		r.report(Lingers, "the Shutdown of node %d returned at %v, %v after it had nothing left to do", node, n.Gone, idle)
		return
	}
	slices.Sort(events)
	for i := 1; i < len(events); i++ {
		quiet := span{events[i-1], events[i]}.afterAll(explained)
		if quiet.length() > 2*stuckAfter+redial { // for the requests that it serves, and then for its messages
			r.report(Hangs, "the Shutdown of node %d waited from %v to %v without any progress", node, quiet.from, quiet.to)
		}
	}
}

// shutdownWork returns when a node that shuts down had finished its messages and the calls to it, the times at which it saw progress,
// and those in which its receivers were cut off or waited for credit.
func (r *run) shutdownWork(node int) (finished time.Duration, events []time.Duration, explained []span) {
	n := r.h.Nodes[node]
	during := span{n.Leaving, n.Gone}
	finished, events = n.Leaving, []time.Duration{n.Leaving, n.Gone}
	awaited := make(map[int]bool) // nodes
	for _, m := range r.bySender[node] {
		if !r.firstProcess(m) {
			continue
		}
		at := r.settled(m)
		if m.Failed != 0 && m.Failed <= n.Gone { // it may have arrived, without a confirmation
			at = m.Failed
		}
		for _, outage := range r.outages(pairOf(m)) { // which may hold up the confirmation
			if (span{outage.from - prompt - r.roundTrips(pairOf(m)), outage.to}).contains(at) {
				at = outage.to
			}
		}
		if gone := r.knownGone(m); gone.contains(at) {
			at = gone.from
		}
		if at > n.Leaving && !awaited[m.To] {
			awaited[m.To] = true
			explained = slices.Concat(explained, r.outages(pairOf(m)), r.creditWaits(m.To))
		}
		finished, events = max(finished, at), append(events, at)
	}
	for _, m := range r.confirmed(node) {
		if m.Done <= n.Gone {
			finished = max(finished, m.Done)
		}
	}
	for _, m := range r.all {
		if m.To == node && m.Call != history.None && m.Arrived != 0 && m.Arrived < n.Gone {
			finished = max(finished, cmp.Or(m.Done, m.Arrived))
		}
		// Principle 3. Only gets are finished. One can still reach the node during the round trips that tell its sender of the shutdown.
		if m.To == node && m.Op == program.Get && m.Offered < n.Leaving+prompt && m.Completed < n.Gone+prompt {
			finished = max(finished, m.Completed)
		}
		if awaited[m.To] || m.To == node {
			events = append(events, m.Done)
		}
	}
	return finished, slices.DeleteFunc(events, func(at time.Duration) bool { return !during.contains(at) }), explained
}
