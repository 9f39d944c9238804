package judge

import (
	"cmp"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// checkDelivery checks that messages arrive once, intact and in order, or are reported.
func (r *run) checkDelivery() {
	type channel struct {
		from   int
		sender string
		to     mailbox
	}
	latest := make(map[channel]*history.Message)
	for _, m := range r.all {
		r.tally.Messages++
		if m.Arrived != 0 {
			r.tally.Arrived++
		}
		if !r.ours(m.From) && !r.ours(m.To) {
			continue
		}
		r.checkOutcome(m)
		if m.Op == program.Notice {
			r.checkNotice(m)
			r.checkResults(m)
			continue
		}
		if m.Started == 0 || m.Actor == "" || m.Op == program.Ask || r.pooled(m) { // each Ask has a goroutine of its own
			continue
		}
		c := channel{m.From, m.Sender, mailboxOf(m)}
		if earlier := latest[c]; earlier != nil && earlier.Started > m.Started {
			r.report(Corrupts, "%v was received before message %d", m, earlier.ID)
		}
		latest[c] = m
	}
}

func (r *run) checkOutcome(m *history.Message) {
	switch {
	case m.Damaged:
		r.report(Corrupts, "%v was changed on its way", m)
	case m.Receptions > 1:
		r.report(Corrupts, "%v was received %d times", m, m.Receptions)
	case !r.ours(m.From):
	case m.Receptions > 0 && m.Failed != 0 && !m.Unknown && !r.forwardedInVain(m) && !r.afterExit(m):
		r.report(Corrupts, "%v was received, although it failed as not sent: %s", m, m.Cause)
	case r.settled(m) == never && m.Op == program.Reply && r.h.Nodes[m.To].Leaving != 0: // its caller has gone
	case r.settled(m) == never:
		r.report(Vanishes, "%v has neither arrived nor failed by %v", m, r.h.End)
	case m.Arrived != 0 && m.Started == 0 && m.Failed == 0 && m.Op != program.Reply && r.h.Nodes[m.To].Leaving == 0: // see checkMailboxes
		r.report(Vanishes, "%v has arrived, but not reached its actor by %v", m, r.h.End)
	}
}

// forwardedInVain reports whether a call was forwarded, and reached no further actor.
func (r *run) forwardedInVain(call *history.Message) bool {
	followers := r.byCall[call.ID]
	return len(followers) == 1 && followers[0].Op != program.Reply && followers[0].Receptions == 0
}

// afterExit reports whether a message failed only after its sender's process had ended, so that no program could have seen it.
func (r *run) afterExit(m *history.Message) bool {
	gone := r.h.Nodes[m.From].Gone
	return gone != 0 && m.Failed > gone && r.firstProcess(m)
}

// checkNotice checks that a Terminated does not overtake its actor's last reply. As for a local actor, that is the order in which they
// enter the mailbox, where system messages go first. If the mailbox does not report that, the reply must at least have reached the node.
// Like any wait, this one ends when the watcher is stuck.
func (r *run) checkNotice(notice *history.Message) {
	reply := r.all[notice.Parent]
	first, second := reply.Arrived, notice.Arrived
	if notice.Posted != 0 {
		first, second = reply.Posted, notice.Posted
	}
	if r.ours(notice.From, notice.To) && second != 0 && reply.Failed == 0 && cmp.Or(first, never) > second && !r.wasStuck(reply, second) {
		r.report(Overtakes, "Terminated came at %v, %v before %v", second, cmp.Or(first, r.h.End)-second, reply)
	}
}
