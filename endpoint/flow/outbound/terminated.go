package outbound

import (
	"time"

	"railyard/endpoint/session"
)

// TerminatedType is the type of the one system message that must not overtake: an actor's last messages to its watcher precede it.
const TerminatedType = "actor.Terminated"

// trails reports whether a message is a Terminated that has to follow the messages which this node keeps for its target.
func (o *Outbox) trails(m *Message) bool {
	if !m.System || !o.Waiting() || m.Type.S != TerminatedType {
		return false
	}
	q := o.queues.byTarget[m.Target.S]
	return q != nil && q.accepted > 0
}

// trail queues such a message. It takes nothing from the budgets, since there is one for each watch. The messages before it are expedited.
func (o *Outbox) trail(now time.Duration, a *Accepted, ticket session.Ticket) {
	if !o.reviewing() {
		o.reviewAt = now + stallAfter
	}
	o.pushAccepted(now, a, ticket)
	o.Serve(now)
}

func (e *entry) isTerminated() bool { return e.accepted != nil && e.accepted.System }

// passStuck lets each Terminated pass whose watcher is stuck. A parent that restarts processes nothing until its children have stopped.
func (o *Outbox) passStuck(now time.Duration) {
	var passing []*entry
	for _, q := range o.queues.all {
		if q.terminated == 0 || o.stopped.Load() || !o.stuck(now, q.head().target.S) {
			continue
		}
		for at := q.entries.Front(); at != nil; at = at.Next() {
			if e := at.Value.(*entry); e.isTerminated() {
				passing = append(passing, e)
			}
		}
	}
	for _, e := range passing {
		o.dispatch(now, e)
	}
}
