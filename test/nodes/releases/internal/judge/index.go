package judge

import (
	"cmp"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// overhead is what a message takes of a window or of a node's memory, beyond its payload.
const overhead = 256

// pair is one direction between two nodes.
type pair struct{ from, to int }

// mailbox is an actor on a node.
type mailbox struct {
	node  int
	actor string
}

func pairOf(m *history.Message) pair       { return pair{m.From, m.To} }
func mailboxOf(m *history.Message) mailbox { return mailbox{m.To, m.Actor} }

// index lists the messages of a history in the order in which they were offered.
type index struct {
	all       []*history.Message
	byPair    map[pair][]*history.Message
	byMailbox map[mailbox][]*history.Message
	bySender  map[int][]*history.Message // by node
	byCall    map[int][]*history.Message // the hops and the reply that follow each call
	byParent  map[int][]*history.Message

	firstArrival map[pair]time.Duration

	// These hold what actors have not processed.
	atNode    map[int]level
	ofPair    map[pair]level
	inMailbox map[mailbox]level
	// longWork holds the messages on which each actor has worked for more than a second.
	longWork map[mailbox][]*history.Message
}

func newIndex(h *history.History) index {
	x := index{byPair: make(map[pair][]*history.Message), byMailbox: make(map[mailbox][]*history.Message),
		bySender: make(map[int][]*history.Message), byCall: make(map[int][]*history.Message), byParent: make(map[int][]*history.Message),
		longWork: make(map[mailbox][]*history.Message), firstArrival: make(map[pair]time.Duration)}
	for i := range h.Messages {
		m := &h.Messages[i]
		x.all = append(x.all, m)
		x.byPair[pairOf(m)] = append(x.byPair[pairOf(m)], m)
		x.bySender[m.From] = append(x.bySender[m.From], m)
		x.byParent[m.Parent] = append(x.byParent[m.Parent], m)
		if m.Arrived != 0 && x.firstArrival[pairOf(m)] == 0 {
			x.firstArrival[pairOf(m)] = m.Arrived
		}
		if m.Actor != "" {
			x.byMailbox[mailboxOf(m)] = append(x.byMailbox[mailboxOf(m)], m)
		}
		if m.Call != history.None && m.Call != m.ID {
			x.byCall[m.Call] = append(x.byCall[m.Call], m)
		}
		if work := (span{m.Started, cmp.Or(m.Done, h.End)}); m.Started != 0 && work.length() > time.Second {
			x.longWork[mailboxOf(m)] = append(x.longWork[mailboxOf(m)], m)
		}
	}
	x.atNode = backlogs(h, func(m *history.Message) int { return m.To })
	x.ofPair = backlogs(h, pairOf)
	x.inMailbox = backlogs(h, mailboxOf)
	return x
}

// backlogs sums the messages that have arrived for an actor and are not processed.
func backlogs[K comparable](h *history.History, key func(*history.Message) K) map[K]level {
	holdings := make(map[K][]holding)
	for i := range h.Messages {
		m := &h.Messages[i]
		if m.Actor != "" && m.Arrived != 0 {
			holdings[key(m)] = append(holdings[key(m)], holding{span{m.Arrived, processed(h, m)}, m.Size + overhead})
		}
	}
	levels := make(map[K]level, len(holdings))
	for k, list := range holdings {
		levels[k] = newLevel(list)
	}
	return levels
}

// processed returns when a message that has arrived left its actor's backlog. One that a leaving node has rejected never entered it.
func processed(h *history.History, m *history.Message) time.Duration {
	if m.Done == 0 && (m.Failed != 0 || h.Nodes[m.To].Leaving != 0) {
		return m.Arrived
	}
	return cmp.Or(m.Done, h.End)
}

// settled returns when a message stopped waiting at its sender: it arrived or failed, its sender's process ended, or it is a reply whose
// call has failed. It returns never if none of that has happened.
func (r *run) settled(m *history.Message) time.Duration {
	at := min(cmp.Or(m.Arrived, never), cmp.Or(m.Failed, never))
	if gone := r.h.Nodes[m.From].Gone; gone != 0 && r.firstProcess(m) {
		at = min(at, gone)
	}
	if m.Op == program.Reply {
		at = min(at, cmp.Or(r.all[m.Call].Failed, never))
	}
	return max(at, m.Offered)
}

// exit returns when the process that sent a message ended, or else the run.
func (r *run) exit(m *history.Message) time.Duration {
	if gone := r.h.Nodes[m.From].Gone; gone != 0 && r.firstProcess(m) {
		return gone
	}
	return r.h.End
}

// firstProcess reports whether a message is from the process that meets its node's fate.
func (r *run) firstProcess(m *history.Message) bool {
	return m.Offered < cmp.Or(r.h.Nodes[m.From].Back, never)
}
