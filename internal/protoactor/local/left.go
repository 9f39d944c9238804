package local

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// This file reports the messages that an actor leaves in its mailbox when it stops.

// Origins knows which messages of an actor or a router are from peers.
type Origins interface {
	// Sender returns the peer that has sent a one-way message. ok is false for any other message.
	Sender(message any) (peer string, ok bool)
}

// TrackStop makes an actor report what it leaves in its mailbox when it stops. It reports false if the actor is still being spawned.
func TrackStop(p *actor.ActorProcess) bool {
	if protoactor.MailboxOf(p).Spawning() {
		return false
	}
	protoactor.HookAtStop(p)
	if protoactor.Stopping(p) { // its mailbox may have taken the Stop already
		follow(p)
	}
	return true
}

// TrackRoutee is TrackStop for an actor that gets messages through a router, which has those origins.
func TrackRoutee(p *actor.ActorProcess, router Origins) {
	if l := follow(p); l != nil {
		l.routed.Store(&router)
	}
}

// findOrigins is called before the actor stops, since its node forgets it soon after.
func (l *Life) findOrigins() {
	if o := Incidents.OriginsOf(l.System, l.Self.Id, l.process); o != nil {
		l.direct = o
	}
}

// senderOf returns the peer that has sent a one-way message which the actor has not finished. remote is false for any other message.
func (l *Life) senderOf(message any) (peer string, remote bool) {
	l.findOrigins() // the first message from a peer may have come since
	if l.direct != nil {
		peer, remote = l.direct.Sender(message)
	}
	if router := l.routed.Load(); router != nil && !remote {
		peer, remote = (*router).Sender(message)
	}
	return peer, remote
}

// CountLost counts a local message that the actor has not got as lost.
func (l *Life) CountLost() { Incidents.Left(l.System, l.Self.Id, l.Self.Address) }

// Leave reports a message that the actor has left in its mailbox, which protoactor would discard silently. It counts a peer's one-way
// message as lost, and returns true for that and for one that is moot.
func (l *Life) Leave(message any) (settled bool) {
	switch m := actor.UnwrapEnvelopeMessage(message).(type) {
	case *actor.PoisonPill, *actor.ReceiveTimeout: // they are moot
		return true
	case *Handout: // its owner still has the messages
		m.End()
		return true
	}
	peer, remote := l.senderOf(message)
	if remote {
		Incidents.Left(l.System, l.Self.Id, peer)
	}
	l.deadLetter(message)
	return remote
}
