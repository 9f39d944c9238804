package main

import "railyard/test/releases/internal/program"

// exception is a reason not to judge a flow, or a part of it. docs/compatibility.md repeats the list.
type exception string

const (
	// Its own peer crashes, or freezes for good. What arrives before that is a matter of timing.
	peerFails exception = "its peer fails"
	// Several slow or stuck actors can hold half of the receiver's MaxMemory, or of the sender's window. Only small messages and replies
	// then have to get through.
	memoryHeld exception = "the memory is held"
	// It adds to the backlog of a stuck actor, so backpressure is meant for it. MaxMemory starts that earlier than v0.2.0 did.
	causesBacklog exception = "it causes the backlog"
	// A release gave it more than its fair share, at the cost of other flows or of memory. Only so much of that counts (trial.against).
	beyondShare exception = "it had more than its share"
)

func (m model) exception(f *program.Flow) exception {
	to, t := m.receiver(f), &m.Targets[f.To]
	atNode, nodeHolders := m.held(func(r *program.Flow) bool { return m.receiver(r) == to })
	ofPeer, peerHolders := m.held(func(r *program.Flow) bool { return m.receiver(r) == to && r.From == f.From && r != f })
	atTarget, _ := m.held(func(r *program.Flow) bool { return r.To == f.To })
	switch {
	case m.Peer(f).Fate == program.Crashes || m.Peer(f).Fate == program.Freezes:
		return peerFails
	case ofPeer > m.Window()/2 && peerHolders > 2:
		return memoryHeld
	case f.Size*f.Burst <= small && !f.Flood || f.Op == program.Put:
		return ""
	case blocked(t) && (f.Flood || atTarget > m.MaxMemory()/8):
		return causesBacklog
	case atNode > m.MaxMemory()/2 && nodeHolders > 2:
		return memoryHeld
	}
	return ""
}
