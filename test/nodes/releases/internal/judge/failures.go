package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/internal/support/errtext"
	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// cause is a reason for which the contract lets a message fail.
type cause int

const (
	noCause cause = iota
	deadline
	sessionEnd
	stuckActor
	causes
)

// checkFailures checks that every failure has a cause.
func (r *run) checkFailures() {
	for _, m := range r.all {
		if m.Failed == 0 || !r.ours(m.From) || r.afterExit(m) || r.failedFurtherOn(m) {
			continue
		}
		c := r.causeOf(m)
		r.tally.Failed[c]++
		switch {
		case c != noCause:
		case r.owed(m):
			r.report(Abandons, "%v failed %v after Shutdown began: %s", m, m.Failed-r.h.Nodes[m.From].Leaving, m.Cause)
		case oneSided(m) && (r.shutsDown(m.To) && m.Failed >= r.h.Nodes[m.To].Leaving || r.begun(m)):
			r.report(CutsOff, "%v failed at %v: %s", m, m.Failed, m.Cause)
		default:
			r.report(GivesUp, "%v failed after %v: %s", m, m.Failed-m.Offered, m.Cause)
		}
	}
}

// checkErrors checks that an error matches DeadlineExceeded only at a deadline (principle 4), and that its text is well-formed.
func (r *run) checkErrors() {
	for _, m := range r.all {
		if m.Expired && r.ours(m.From) && !r.afterExit(m) && !r.pastDeadline(m) {
			r.report(Misleads, "%v has not reached a deadline at %v: %s", m, m.Failed, m.Cause)
		}
		// A partner's node, which may be of an older release, words some errors itself.
		if m.Cause != "" && r.ours(m.From) && r.ours(m.To) {
			if err := errtext.Cause(m.Cause); err != nil {
				r.report(Stutters, "%v: %v", m, err)
			}
		}
	}
	for node, n := range r.h.Nodes {
		if n.Expired && r.ours(node) && r.Nodes[node].Limit == 0 {
			r.report(Misleads, "the Shutdown of node %d has no deadline, and returned: %s", node, n.Error)
		}
	}
}

// pastDeadline reports whether a message failed after its own deadline, its SendWait, or the deadline of its node's Shutdown.
func (r *run) pastDeadline(m *history.Message) bool {
	at := m.Failed + instant
	return m.Deadline != 0 && at >= m.Deadline || r.boundBySendWait(m) && at >= m.Offered+r.SendWait || r.outOfTime(m.From, m.Failed)
}

// outOfTime reports whether the context of a node's Shutdown had ended.
func (r *run) outOfTime(node int, at time.Duration) bool {
	limit := r.Nodes[node].Limit
	return limit != 0 && r.shutsDown(node) && at+instant >= r.h.Nodes[node].Leaving+limit
}

// failedFurtherOn reports whether a call's next hop or its reply has failed, which is judged by itself.
func (r *run) failedFurtherOn(call *history.Message) bool {
	return slices.ContainsFunc(r.byCall[call.ID], func(m *history.Message) bool { return m.Failed != 0 })
}

// causeOf returns which of the causes of sentence 3 applies.
func (r *run) causeOf(m *history.Message) cause {
	switch {
	case r.timeWasUp(m):
		return deadline
	case r.senderLeft(m) || r.receiverLeft(m) || r.replyRefused(m) || slices.ContainsFunc(r.byCall[m.ID], r.nextHopLeft):
		return sessionEnd
	case m.Op.Flushes() && r.flushedStuckActor(m), r.wasStuck(m, m.Failed):
		return stuckActor
	}
	return noCause
}

// timeWasUp reports whether a message failed at the deadline of its send, its call or its node's Shutdown. The deadline of a send covers
// no message that has been accepted.
func (r *run) timeWasUp(m *history.Message) bool {
	at := m.Failed + instant
	if (r.owed(m) || r.begun(m)) && r.outOfTime(m.From, m.Failed) {
		return true
	}
	switch {
	case m.Deadline != 0 && at >= m.Deadline && (m.Op.Calls() || !m.Accepted()):
		return true
	case m.Accepted():
		return false
	case m.Op == program.Try || m.Op == program.Async:
		return !r.hadRoom(m)
	}
	return r.boundBySendWait(m) && at >= m.Offered+r.SendWait
}

func (r *run) boundBySendWait(m *history.Message) bool {
	return r.SendWait != 0 && plain(m)
}

// hadRoom reports whether a message that could not wait was refused although its actor had little to do, and nothing was in its way.
func (r *run) hadRoom(m *history.Message) bool {
	ahead := m.Size
	for _, other := range r.byPair[pairOf(m)] {
		if other.ID < m.ID && r.settled(other) > m.Offered-prompt && other.Accepted() {
			ahead += other.Size + overhead
		}
	}
	lately := span{m.Offered - prompt, m.Offered}
	return ahead <= r.Window()/4 && !overlaps(r.crowded(m), lately) && !overlaps(r.inMailbox[mailboxOf(m)].above(r.Window()/4), lately)
}

// owed reports whether a message was accepted before its node's Shutdown began, and had not been reported by then.
func (r *run) owed(m *history.Message) bool {
	leaving := r.h.Nodes[m.From].Leaving
	return r.shutsDown(m.From) && m.Accepted() && m.Returned < leaving && cmp.Or(m.Failed, never) > leaving
}

func (r *run) shutsDown(node int) bool {
	fate := r.Nodes[node].Fate
	return (fate == program.Finishes || fate == program.ShutsDown) && r.h.Nodes[node].Leaving != 0
}

// begun reports whether a put or get was under way in a session when its own node's Shutdown began.
func (r *run) begun(m *history.Message) bool {
	leaving := r.h.Nodes[m.From].Leaving
	return oneSided(m) && r.shutsDown(m.From) && r.met(pairOf(m)) < m.Offered && m.Offered+instant/10 < leaving && result(m) > leaving
}

// senderLeft reports whether a message may fail because its own node has begun to shut down, or has died.
func (r *run) senderLeft(m *history.Message) bool {
	leaving := r.h.Nodes[m.From].Leaving
	switch {
	case leaving == 0 || !r.firstProcess(m) || m.Failed < leaving:
		return false
	case !r.owed(m) && !r.begun(m): // sentence 6 covers only earlier messages, and principle 4 ends every other wait
		return true
	case m.Op.Calls() && m.Arrived != 0: // "Calls that are still open then have an unknown outcome, as do the node's own"
		return true
	}
	return r.refuses(pairOf(m), m.Failed) // sentence 6, and the accepted cost of a rejecting firewall
}

// receiverLeft reports whether a message may fail because its receiver's process has ended.
func (r *run) receiverLeft(m *history.Message) bool {
	absent, ok := r.absence(m.To, m.From)
	if !ok || m.Failed < absent.from || m.Offered > absent.to {
		return false
	}
	// Shutdown makes one attempt at a peer that refuses connections (sentence 6), or has said goodbye (the accepted cost of a job whose
	// collector restarts). It has to wait for a silent one.
	if sender := r.h.Nodes[m.From]; sender.Leaving != 0 && m.Failed >= sender.Leaving && r.Nodes[m.To].Fate != program.Freezes {
		return true
	}
	if oneSided(m) && r.shutsDown(m.To) && r.ours(m.To) && !overlaps(r.outages(pairOf(m)), absent) {
		return r.refusedInTime(m) || r.outOfTime(m.To, m.Failed)
	}
	if r.spawned(m) { // principle 6: no later process has its name
		return true
	}
	if !r.orderlyRestart(pairOf(m)) {
		return !r.tooEarly(m)
	}
	// Both nodes know of the restart. "A call that is sent just before its node learns of the shutdown fails as not run", and the drain
	// ends calls that make no progress. A message fails only with the old session (sentence 3), and so does a reply to the old process.
	n := r.h.Nodes[m.To]
	if m.Call != history.None && m.Op != program.Reply {
		return !m.Unknown && m.Offered <= r.learnsOfShutdown(m) || r.outlastedDrain(m)
	}
	if (m.Op == program.Post || m.Op == program.Send) && !m.Unknown { // whatever its size, an undelivered one waits for the next process
		return false
	}
	return m.Offered <= n.Gone+prompt || m.Op == program.Reply && r.all[m.Call].Offered < n.Gone
}

// learnsOfShutdown returns by when a caller has its peer's goodbye, which may wait behind a reply that is being written.
func (r *run) learnsOfShutdown(call *history.Message) time.Duration {
	reply := r.transfer(pairOf(call), r.Flows[call.Flow].Reply)
	return r.h.Nodes[call.To].Leaving + r.roundTrips(pairOf(call)) + reply + instant
}

// refusedInTime reports whether a process that shuts down has ended a put or get as principle 3 demands. A put must have a known outcome.
// A get must have come too late; it changes nothing there, so its outcome does not matter.
func (r *run) refusedInTime(m *history.Message) bool {
	n, p := r.h.Nodes[m.To], pairOf(m)
	if m.Offered >= cmp.Or(n.Back, never) {
		return false
	}
	if m.Op == program.Put {
		return !m.Unknown
	}
	ahead := func(other *history.Message) bool { // sentence 5: one rail is one queue
		return other != m && other.Offered < m.Offered+instant && r.settled(other) > n.Leaving
	}
	return m.Offered+r.roundTrips(p) >= n.Leaving || slices.ContainsFunc(r.byPair[p], ahead)
}

// outlastedDrain reports whether the program has a call's actor answer so late that the drain need not wait: "The wait ends sooner if
// nothing finishes for ShutdownWait. Calls that are still open then have an unknown outcome".
func (r *run) outlastedDrain(m *history.Message) bool {
	if m.Target == history.None || m.Started == 0 {
		return false
	}
	t, idle := r.Targets[m.Target], r.h.Nodes[m.To].Leaving+shutdownWait
	return t.Behavior == program.Defers && m.Started+t.Delay > idle && m.Failed+instant >= idle
}

// orderlyRestart reports whether the receiver shut down and came back soon, with the sender in reach.
func (r *run) orderlyRestart(p pair) bool {
	n := r.h.Nodes[p.to]
	return r.shutsDown(p.to) && n.Back != 0 && n.Back-n.Leaving < stuckAfter-redial && r.ours(p.to) &&
		!overlaps(r.outages(p), span{n.Leaving, n.Back + redial})
}

// nextHopLeft reports whether a call's next hop or its reply was with a node that ended without answering it (sentence 3).
func (r *run) nextHopLeft(m *history.Message) bool {
	caller := r.all[m.Call].From
	for _, node := range []int{m.From, m.To} {
		absent, ok := r.absence(node, caller)
		inTime := ok && r.all[m.Call].Failed >= absent.from && m.Offered <= absent.to
		orderly := r.orderlyRestart(pair{caller, node}) && r.orderlyRestart(pair{m.From, node}) && r.ours(m.From)
		if inTime && !orderly {
			return true
		}
	}
	return false
}

// wasStuck reports whether a message's actor had processed nothing for 30 s, as far as its sender could know at that time. Either it was
// busy with one message, or others' backlogs left no room to send it any ("An idle actor counts as stuck too"). No actor is stuck
// while its node waits (sentence 9, principle 2).
func (r *run) wasStuck(m *history.Message, at time.Duration) bool {
	if m.Actor == "" || r.Cell != nil && r.Cell.Trouble != program.Hung { // no other cell has an actor that stops working
		return false
	}
	p := pairOf(m)
	known := at - prompt - r.roundTrips(p)
	for _, outage := range r.outages(p) {
		if outage.contains(known) {
			known = outage.from
		}
	}
	if r.waitedThroughout(m.To, span{known - prompt, at}) {
		return false
	}
	for _, work := range r.ownWork(mailboxOf(m)) {
		if min(work.to, at)-work.from >= stuckAfter-prompt && work.to >= known {
			return true
		}
	}
	idle := span{at - stuckAfter + prompt, known}
	progress := func(other *history.Message) bool { return idle.contains(other.Done) }
	return overlaps(r.crowded(m), span{known, at}) && !r.alwaysPasses(m) && !slices.ContainsFunc(r.byMailbox[mailboxOf(m)], progress)
}

// flushedStuckActor reports whether a flush failed while it waited for a message to a stuck actor.
func (r *run) flushedStuckActor(flush *history.Message) bool {
	return slices.ContainsFunc(r.covered(flush), func(m *history.Message) bool {
		return r.settled(m) >= flush.Failed-instant && r.wasStuck(m, flush.Failed)
	})
}
