package wire

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file has the payloads of the messages in control_messages.go, except for Devices.

// CreditMark follows Size bytes of messages to Target, of which Notified were notifications. One of no bytes is a query.
type CreditMark struct {
	Size, Notified uint64
	Target         string
}

// Encode returns the payload of a message of MarkType, and of its ControlReport.
func (m CreditMark) Encode() []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(nil, m.Size), m.Notified), m.Target...)
}

// ParseCreditMark decodes such a payload.
func ParseCreditMark(b []byte) (m CreditMark, ok bool) {
	for _, field := range [...]*uint64{&m.Size, &m.Notified} {
		n, length := binary.Uvarint(b)
		if length <= 0 {
			return CreditMark{}, false
		}
		*field, b = n, b[length:]
	}
	m.Target = string(b)
	return m, true
}

// ParseQuery reports whether the payload of a credit mark is a query, and returns its target as a view of mark.
func ParseQuery(mark []byte) (target []byte, ok bool) { return bytes.CutPrefix(mark, []byte{0, 0}) }

// WindowKind says what a WindowChange changes. A sender ignores kinds that it does not know.
type WindowKind uint8

// The kinds.
const (
	// WindowResize sets the window to Size. The sender confirms it with a Demand.
	WindowResize WindowKind = iota + 1
	// WindowPause means that Actor holds its share of the node's memory. Until WindowResume, a sender that has more than Size in flight
	// to it sends half as much as it processes.
	WindowPause
	// WindowResume ends a WindowPause.
	WindowResume
	// WindowControl names an Actor whose messages may use the reserved credit. A trailing * matches any suffix.
	WindowControl
	// WindowStall means that Actor has processed nothing for a second. It holds until the sender's query returns.
	WindowStall
	// WindowInquiry asks for a WindowChainLength.
	WindowInquiry
	// WindowChainLength says in Size how many nodes the peer waits for in a row.
	WindowChainLength
	// WindowMoving tells a sender that waits for memory that the actors which hold it make progress.
	WindowMoving
	// WindowBlocked means that a sender of the node waits for a peer, so its actors may only seem stuck. It repeats every second
	// while that lasts.
	WindowBlocked
)

// WindowChange is an instruction from a receiver to a sender.
type WindowChange struct {
	Kind  WindowKind
	Size  uint64
	Actor string
}

// Encode returns the payload of a ControlWindow.
func (n WindowChange) Encode() []byte {
	return append(binary.AppendUvarint([]byte{byte(n.Kind)}, n.Size), n.Actor...)
}

// ParseWindowChange decodes the payload of a ControlWindow.
func ParseWindowChange(b []byte) (n WindowChange, ok bool) {
	if len(b) == 0 {
		return n, false
	}
	size, length := binary.Uvarint(b[1:])
	if length <= 0 {
		return n, false
	}
	return WindowChange{Kind: WindowKind(b[0]), Size: size, Actor: string(b[1+length:])}, true
}

// Demand is a sender's state. Each one replaces the last.
type Demand struct {
	// Resizes counts the WindowResize changes that the sender has applied.
	Resizes uint64
	// InUse is how much the sender has in flight or unprocessed, if that exceeds the window because it was shrunk. Otherwise it is 0.
	InUse uint64
	// Oldest and Least are the costs of the oldest and of the smallest message that wait only for a larger window, or 0.
	Oldest, Least uint64
	// More means that the window has held some message back since the last WindowResize.
	More bool
}

// Encode returns the payload of a ControlDemand.
func (d Demand) Encode() []byte {
	b := []byte{0}
	if d.More {
		b[0] = 1
	}
	for _, n := range []uint64{d.Resizes, d.InUse, d.Oldest, d.Least} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// ParseDemand decodes the payload of a ControlDemand. It ignores trailing bytes, which a later release may add.
func ParseDemand(b []byte) (d Demand, ok bool) {
	if len(b) == 0 {
		return d, false
	}
	d.More, b = b[0]&1 != 0, b[1:]
	for _, field := range []*uint64{&d.Resizes, &d.InUse, &d.Oldest, &d.Least} {
		n, length := binary.Uvarint(b)
		if length <= 0 {
			return Demand{}, false
		}
		*field, b = n, b[length:]
	}
	return d, true
}

// Step is what a node reports of its start or its end (rule 9). A receiver ignores steps that it does not know.
type Step uint8

// The steps.
const (
	// StepAnnounced means that the node is about to end the session, and asks for no further requests.
	StepAnnounced Step = iota + 1
	// StepConfirmed answers that, once the peer's open requests have ended.
	StepConfirmed
	// StepBlocked means that the drain waits for another node, which may in turn be waiting for the next process.
	StepBlocked
	// StepLastCall means that the goodbye is next.
	StepLastCall
	// StepFinishing answers the last call while transfers are in flight, and StepFinished once there are none.
	StepFinishing
	StepFinished
	// StepInSetup means that the node has a session before its application is ready, and StepSetUp that it is ready now.
	StepInSetup
	StepSetUp
)

// Encode returns the payload of a ControlLeaving.
func (s Step) Encode() []byte { return []byte{byte(s)} }

// ParseStep decodes the payload of a ControlLeaving. It returns 0 if that is malformed.
func ParseStep(b []byte) Step {
	if len(b) != 1 {
		return 0
	}
	return Step(b[0])
}

// DecodeAck confirms that a large message has been decoded, or declines it (rule 12).
type DecodeAck struct {
	Op       OpID
	Declined bool
}

// Encode returns the payload of a ControlDecodeAck.
func (a DecodeAck) Encode() []byte {
	b := binary.AppendUvarint(nil, uint64(a.Op))
	if a.Declined {
		b = append(b, 0)
	}
	return b
}

// ParseDecodeAck decodes the payload of a ControlDecodeAck.
func ParseDecodeAck(b []byte) (a DecodeAck, ok bool) {
	op, n := binary.Uvarint(b)
	if n <= 0 {
		return a, false
	}
	return DecodeAck{Op: OpID(op), Declined: len(b) > n}, true
}

// Detail is the payload of a Notice. Each notice says which fields it uses.
type Detail struct {
	Number            uint64
	Text, Incarnation string
}

// notARefusal begins each Detail. As the length of a RefusedMessage's first field, it is invalid.
const notARefusal = 1 << 40

// Encode returns the payload.
func (d Detail) Encode() []byte {
	b := protowire.AppendVarint(protowire.AppendVarint(nil, notARefusal), d.Number)
	return protowire.AppendString(protowire.AppendString(b, d.Text), d.Incarnation)
}

// ParseDetail decodes the payload of a Notice. It returns the zero Detail if that is malformed.
func ParseDetail(b []byte) (d Detail) {
	if !parseFields(b, new(uint64), &d.Number, &d.Text, &d.Incarnation) {
		return Detail{}
	}
	return d
}

// RefusedMessage says which message a node has refused, and why.
type RefusedMessage struct {
	Target, Type string
	Size         uint64
	// Kind is the number of a sentinel error of package actors, counted from 1, or 0.
	Kind   uint64
	Reason string
}

// Encode returns the payload of a NoticeRefused.
func (r RefusedMessage) Encode() []byte {
	b := protowire.AppendString(protowire.AppendString(nil, r.Target), r.Type)
	b = protowire.AppendVarint(protowire.AppendVarint(b, r.Size), r.Kind)
	return protowire.AppendString(b, r.Reason)
}

// ParseRefusedMessage decodes the payload of a NoticeRefused.
func ParseRefusedMessage(b []byte) (r RefusedMessage, ok bool) {
	if !parseFields(b, &r.Target, &r.Type, &r.Size, &r.Kind, &r.Reason) {
		return RefusedMessage{}, false
	}
	return r, true
}

// parseFields reads strings and varints into *string and *uint64 fields, and reports whether all were there.
func parseFields(b []byte, fields ...any) bool {
	for _, field := range fields {
		n := 0
		switch field := field.(type) {
		case *string:
			*field, n = protowire.ConsumeString(b)
		case *uint64:
			*field, n = protowire.ConsumeVarint(b)
		}
		if n < 0 {
			return false
		}
		b = b[n:]
	}
	return true
}
