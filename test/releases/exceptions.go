package main

import "railyard/test/releases/internal/program"

// exception is a reason not to judge a flow, or a part of it. docs/compatibility.md repeats the list.
type exception string

const (
	// Its peer crashes, or freezes for good, within a second of its start. Only this one leaves nothing to judge.
	peerFails exception = "its peer fails"
	// Several slow or stuck actors can hold half of the receiver's MaxMemory, or of the sender's window. Only small messages and replies
	// then have to do as well as the ideal and v0.2.0, which had no budget.
	memoryHeld exception = "the memory is held"
	// It adds to the backlog of a stuck actor, so backpressure is meant for it. MaxMemory starts that earlier than v0.2.0 did.
	causesBacklog exception = "it causes the backlog"
	// In a mixed run, it adds to the backlog of a slow actor that nodes of v0.2.0 flood, which ignore pauses (judgeMixed).
	olderRivals exception = "older senders crowd it out"
	// A release gave it more than its fair share, at the cost of other flows or of memory. Only so much of that counts (trial.against).
	beyondShare exception = "it had more than its share"
)

func (m model) exception(f *program.Flow) exception {
	to, t := m.receiver(f), &m.Targets[f.To]
	atNode, nodeHolders := m.held(func(r *program.Flow) bool { return m.receiver(r) == to })
	ofPeer, peerHolders := m.held(func(r *program.Flow) bool { return m.receiver(r) == to && r.From == f.From && r != f })
	atTarget, _ := m.held(func(r *program.Flow) bool { return r.To == f.To })
	switch {
	case m.JudgedUntil(f) <= f.Start:
		return peerFails
	case ofPeer > m.Window()/2 && peerHolders > 2:
		return memoryHeld
	case light(f):
		return ""
	case blocked(t) && (f.Flood || atTarget > m.MaxMemory()/8):
		return causesBacklog
	case atNode > m.MaxMemory()/2 && nodeHolders > 2:
		return memoryHeld
	}
	return ""
}

// hasOlderRivals reports whether a heavy flow to a new node's slow actor competes with floods from old nodes.
func (m model) hasOlderRivals(f *program.Flow) bool {
	rivals := m.flows(func(r *program.Flow) bool { return r.To == f.To && r.Flood && m.Nodes[r.From].Old })
	return !light(f) && m.piles(f) && !m.Nodes[m.receiver(f)].Old && !m.Nodes[f.From].Old && len(rivals) > 0
}

// light reports whether a flow takes so little of its receiver's memory that backpressure must spare it.
func light(f *program.Flow) bool { return f.Size*f.Burst <= small && !f.Flood || f.Op.Puts() }
