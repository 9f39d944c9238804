package judge

import (
	"cmp"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// plain reports whether a message is sent through protoactor, without a context.
func plain(m *history.Message) bool {
	return m.Op == program.Post || m.Op == program.Future || m.Op == program.Reply
}

// sending returns the time for which a message's send held its caller.
func (r *run) sending(m *history.Message) span {
	return span{m.Offered, min(cmp.Or(m.Returned, m.Completed, m.Failed, never), r.exit(m))}
}

// creditWaits returns the times for which sends on a node have waited. A node of an earlier release does not tell its peers of them.
func (r *run) creditWaits(node int) []span {
	waits, known := r.waitsAt[node]
	if known || !r.ours(node) {
		return waits
	}
	for _, m := range r.bySender[node] {
		if s := r.sending(m); (plain(m) || m.Op == program.Send) && s.length() > instant {
			waits = append(waits, s)
		}
	}
	r.waitsAt[node] = waits
	return waits
}

// waitedThroughout reports whether a node waited for credit for all of a time.
func (r *run) waitedThroughout(node int, s span) bool {
	return s.without(r.creditWaits(node)) < instant
}

// ownWork returns the long times for which an actor has worked on one message, less those that it spent in a send.
func (r *run) ownWork(actor mailbox) (spans []span) {
	for _, m := range r.longWork[actor] {
		rest := span{m.Started, cmp.Or(m.Done, r.h.End)}
		for _, sent := range r.byParent[m.ID] {
			if s := r.sending(sent).clip(rest); r.ours(actor.node) && s.length() > instant {
				spans = append(spans, span{rest.from, s.from})
				rest.from = s.to
			}
		}
		spans = append(spans, rest)
	}
	return spans
}
