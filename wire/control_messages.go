package wire

import "strings"

// This file lists the messages that nodes send to each other, and not to actors. control_payloads.go has their encodings.

// ReservedPrefix begins the targets of those messages, and the ids of the framework's own actors. No other actor can have such an id.
const ReservedPrefix = "railyard-$"

// Control is the target of a system message to the peer's endpoint, which so arrives exactly once and in order. Package endpoint receives
// them all in one switch.
type Control string

// The control messages. A node of an earlier release refuses one that it does not know, so a new one needs a feature.
const (
	// ControlReport returns a CreditMark whose target has processed all earlier messages.
	ControlReport Control = ReservedPrefix + "told"
	// ControlWindow carries a WindowChange from a receiver to a sender.
	ControlWindow Control = ReservedPrefix + "window"
	// ControlDemand carries a Demand from a sender to a receiver.
	ControlDemand Control = ReservedPrefix + "demand"
	// ControlLeaving carries a Step of a node's start or end.
	ControlLeaving Control = ReservedPrefix + "leaving"
	// ControlDecodeAck carries a DecodeAck.
	ControlDecodeAck Control = ReservedPrefix + "receipt"
	// ControlDevices carries a Devices, by which the two rail sets exchange path reports, lists and drain confirmations.
	ControlDevices Control = ReservedPrefix + "devices"
	// ControlCatchUp is never sent. A session delivers it to its own reader, which then waits for the decode queues.
	ControlCatchUp Control = ReservedPrefix + "catch-up"
)

// Type returns the name that the message has as its type. No receiver reads it.
func (c Control) Type() string {
	switch c {
	case ControlReport:
		return "railyard.Told"
	case ControlDecodeAck:
		return string(c)
	case ControlDevices:
		return "railyard.wire.Devices"
	default:
		return "railyard.Window"
	}
}

// NoticeTarget is the target of every Notice.
const NoticeTarget = ReservedPrefix + "refused"

// Notice is the type of a message to the peer's node. Package actors receives them all in one switch.
//
// Except for NoticeRefused, each is a system message that names a request as its sender, and carries a Detail. It needs no credit, and may
// overtake the request.
type Notice string

// The notices. A node of an earlier release takes one that it does not know for a malformed refusal, and drops it.
const (
	// NoticeRefused carries a RefusedMessage.
	NoticeRefused Notice = "railyard.Refused"
	// NoticeCanceled means that the caller has canceled its call.
	NoticeCanceled Notice = "railyard.Canceled"

	// NoticeForwarded announces a copy of the request at another node. Number is the hop's ID, and Text that node's address.
	NoticeForwarded Notice = "railyard.Forwarded"
	// NoticeReleased means that the node has no copy any more.
	NoticeReleased Notice = "railyard.Released"
	// NoticeUnknown means that a copy may have run, and will get no reply. Text is the cause, or empty.
	NoticeUnknown Notice = "railyard.ForwardUnknown"
	// NoticeHopLost means that the forwarder's session with the next node has ended. It concerns all requests of that hop, and its Detail
	// is that of NoticeForwarded with the next node's Incarnation.
	NoticeHopLost Notice = "railyard.HopLost"
	// NoticeAwaited only opens a session with a node that has a copy, so that the caller notices the loss of that node. It has no payload.
	NoticeAwaited Notice = "railyard.Awaited"

	// NoticeClockQuery has the asker's clock reading as its Number. NoticeClockReading repeats that, with the peer's reading as its Text.
	NoticeClockQuery   Notice = "railyard.ClockQuery"
	NoticeClockReading Notice = "railyard.ClockReading"

	// These four concern the permit that a node needs to refuse a request that was passed on. Number is the permit's ticket.
	NoticePermitWanted   Notice = "railyard.PermitWanted"
	NoticePermitGranted  Notice = "railyard.PermitGranted"
	NoticePermitRecalled Notice = "railyard.PermitRecalled"
	NoticePermitReturned Notice = "railyard.PermitReturned"
)

// The names in messages that keep their place among an actor's own, or a stream's.
const (
	// MarkType is the type of a system message to an actor that carries a CreditMark. The actor's node answers with ControlReport.
	MarkType = "railyard.Mark"
	// StopType is the type of protoactor's Stop.
	StopType = "actor.Stop"
	// VoidTarget is the target of a system message that stands in for one which was given up, so that a channel's numbers have no gap.
	VoidTarget = ReservedPrefix + "void"
	// OverloadedTarget is the Target of the DeadLetterResponse that refuses a future. A future takes that for a dead letter.
	OverloadedTarget = ReservedPrefix + "overloaded"

	// StreamType is the type of the messages and notifications that streams send. Their target is ListenPrefix and a service, or
	// StreamPrefix and the id of one end.
	StreamType   = "railyard.Stream"
	ListenPrefix = ReservedPrefix + "listen/"
	StreamPrefix = ReservedPrefix + "stream/"

	// SpawnCancel as the kind of a spawn request asks the activator to undo the request that the same future sent before. As a spawn
	// request it cannot overtake that one.
	SpawnCancel = ReservedPrefix + "cancel"
	// SpawnLinked before the kind of a spawn request asks the activator to stop the actor when the request's session ends.
	SpawnLinked = ReservedPrefix + "linked:"
)

// GroupHostSuffix ends the id of a group's host, the parent of a member.
const GroupHostSuffix = "$group"

// IsGroupHost reports whether an id is that of a group's host. Calls to it are the group's protocol, and stay open for as long as a
// broadcast takes.
func IsGroupHost(id string) bool { return strings.HasSuffix(id, GroupHostSuffix) }
