package flow

import (
	"maps"
	"slices"

	"railyard/internal/backlog"
	"railyard/snapshot"
)

// Backlogs yields each process that has unprocessed messages from other nodes.
func (t *Table) Backlogs(yield func(backlog.Queue) bool) {
	for _, l := range t.holding() {
		if q := l.backlog(); q.Remote > 0 && !yield(q) {
			return
		}
	}
}

func (l *Inlet) backlog() (b backlog.Queue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return b
	}
	b = backlog.Queue{Actor: l.to.id, Mailbox: l, Arrived: l.taken, Messages: l.pending()}
	for _, q := range l.queues() {
		b.Remote, b.Bytes = b.Remote+q.count, b.Bytes+q.memory
	}
	b.Remote = min(b.Remote, b.Messages) // small messages keep their charge until the last of it is processed
	return b
}

// Senders implements backlog.Mailbox.
func (l *Inlet) Senders() []snapshot.Sender {
	l.mu.Lock()
	defer l.mu.Unlock()
	parts, processed := make(map[*inflow]snapshot.Sender), 0
	if l.to != nil && l.lagging == nil { // small messages share a charge, which stays until the last is processed
		processed = max(l.recent.count-l.pending(), 0)
	}
	for _, q := range l.queues() {
		for _, c := range q.all() {
			skip := min(processed, c.count)
			processed, c.count = processed-skip, c.count-skip
			if in := c.account.in; c.count > 0 {
				parts[in] = snapshot.Sender{Peer: in.address, Messages: parts[in].Messages + c.count, Bytes: parts[in].Bytes + c.memory}
			}
		}
	}
	return slices.Collect(maps.Values(parts))
}
