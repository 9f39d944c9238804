package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// small is the size up to which a message must reach an actor beside the backlogs of other nodes.
const small = 4 * program.KiB

// checkProgress bounds the time for which a message waits while its actor has nothing from its node.
func (r *run) checkProgress() {
	type queue struct {
		from int
		to   mailbox
		flow int // for what has no actor
	}
	var order []queue
	queues := make(map[queue][]*history.Message)
	for _, m := range r.all {
		q := queue{m.From, mailboxOf(m), history.None}
		if m.Actor == "" {
			q.flow = m.Flow
		}
		if !r.ours(m.From) && !r.ours(m.To) || m.Op.Flushes() {
			continue
		}
		if queues[q] == nil {
			order = append(order, q)
		}
		queues[q] = append(queues[q], m)
	}
	for _, q := range order {
		list := queues[q]
		slices.SortStableFunc(list, func(a, b *history.Message) int { return cmp.Compare(r.settled(a), r.settled(b)) })
		var served time.Duration
		for _, m := range list {
			wait := span{max(m.Offered, served), min(r.settled(m), r.h.End)}
			if wait.length() > patience {
				r.checkWait(m, wait)
			}
			if m.Arrived != 0 {
				served = max(served, processed(r.h, m))
			}
		}
	}
}

func oneSided(m *history.Message) bool { return m.Op == program.Put || m.Op == program.Get }

// alwaysPasses reports whether a message must arrive whatever the backlogs are.
func (r *run) alwaysPasses(m *history.Message) bool {
	control := m.Target != history.None && r.Targets[m.Target].Control
	return oneSided(m) || r.ours(m.From, m.To) && (control || m.Op == program.Reply || m.Op == program.Notice)
}

func (r *run) checkWait(m *history.Message, wait span) {
	p := pairOf(m)
	explained := r.interruptions(p)
	if leaving := r.h.Nodes[m.From].Leaving; leaving != 0 && r.firstProcess(m) && !r.owed(m) {
		explained = append(explained, span{leaving, never})
	}
	if m.Op == program.Notice {
		explained = append(explained, span{0, r.settled(r.all[m.Parent])})
	}
	if !r.alwaysPasses(m) {
		explained = append(explained, r.crowded(m)...)
		r.checkTurn(m, wait)
	}
	if m.Actor != "" && (m.Size > small || !r.ours(m.From, m.To)) {
		explained = append(explained, r.inMailbox[mailboxOf(m)].above(0)...)
	}
	if rest := wait.without(explained); rest > patience+r.roundTrips(p)+r.linkTime(p, wait) {
		r.report(Stalls, "%v waited from %v to %v, and for %v of that with nothing in its way", m, wait.from, wait.to, rest)
	}
}

// checkTurn checks that a message does not wait while its actor processes more than can have been ahead of it.
func (r *run) checkTurn(m *history.Message, wait span) {
	for _, outage := range r.interruptions(pairOf(m)) {
		if overlaps([]span{outage}, wait) {
			wait.from = outage.to
		}
	}
	wait.from += patience + r.linkTime(pairOf(m), wait)
	passed := 0
	for _, other := range r.byMailbox[mailboxOf(m)] {
		if wait.contains(other.Done) && r.ours(other.From) {
			passed += other.Size
		}
	}
	if passed > r.MaxMemory() && r.ours(m.From, m.To) {
		r.report(Starves, "%v waited until %v, while its actor processed %s of others", m, wait.to, program.Size(passed))
	}
}

// checkWaits checks that each wait ends at its deadline, and that a plain Send does not wait for good for what is stuck or dead.
func (r *run) checkWaits() {
	for _, m := range r.all {
		if !r.ours(m.From) || m.Op == program.Notice {
			continue
		}
		sending := r.sending(m)
		ended := sending.to
		if m.Op.Calls() {
			ended = min(cmp.Or(m.Completed, m.Failed, never), r.exit(m))
		}
		switch {
		case m.Deadline != 0 && ended > m.Deadline+prompt:
			r.report(Hangs, "%v outlasted its deadline by %v", m, ended-m.Deadline)
		case r.boundBySendWait(m) && sending.length() > r.SendWait+prompt:
			r.report(Hangs, "the send of %v took %v, with a SendWait of %v", m, sending.length(), r.SendWait)
		case ended == r.h.End && !r.failedFurtherOn(m):
			r.report(Hangs, "%v has no result by %v", m, r.h.End)
		case m.Op == program.Post && r.inVain(m, sending) > stuckAfter*3/2:
			r.report(Hangs, "the send of %v waited until %v for an actor that was stuck", m, sending.to)
		}
	}
}

// inVain returns the longest part of a wait in which the message's actor was stuck, and its node was in reach and waited for no credit.
func (r *run) inVain(m *history.Message, wait span) (longest time.Duration) {
	if wait.length() < stuckAfter || r.pooled(m) {
		return 0
	}
	for _, work := range r.ownWork(mailboxOf(m)) {
		s := wait.clip(work).afterAll(r.outages(pairOf(m)), r.creditWaits(m.To)) // the 30 s may start again
		longest = max(longest, s.length())
	}
	return longest
}
