package actors

import (
	"strings"

	"railyard/actors/internal/stream"
	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/wire"
)

// This file tells Shutdown which messages are the application's.

// Pending implements endpoint.Host.
func (h host) Pending(l endpoint.Letter) endpoint.Pending {
	address, sender, _ := strings.Cut(l.Sender, "/")
	switch {
	case isHousekeeping(l.Type), l.Type == wire.StreamType && !stream.IsPending(l.Payload):
		return endpoint.NotOwed
	case isFuture(sender) && address == h.node.address && !h.node.requests.isOpen(sender):
		return endpoint.NotOwed
	case isFuture(sender), isFuture(l.Target), l.Type == wire.StreamType, isStop(l.Type):
		return endpoint.OwedToSession
	}
	return endpoint.Owed
}

// isStop reports whether messages of a type only stop an actor, which has happened anyway if its process has gone.
func isStop(typeName string) bool { return typeName == "actor.Stop" || typeName == "actor.PoisonPill" }

// isHousekeeping reports whether messages of a type lose their purpose when this node's sessions end.
func isHousekeeping(typeName string) bool {
	switch typeName {
	case watchType, "actor.Unwatch", outbound.TerminatedType, "actor.DeadLetterResponse",
		"remote.ActorPidRequest", "remote.ActorPidResponse":
		return true
	}
	return isClusterHousekeeping(typeName)
}

// isOpen reports whether a call or future of this node still waits for its reply.
func (q *requests) isOpen(id string) bool {
	if isCall(id) {
		return q.table.Get(id) != nil
	}
	return q.table.Waits(id)
}
