package outbound

import (
	"encoding/binary"
	"time"
)

// A receiver sends notices and a sender answers with demands. Both are system messages to names that no actor can
// have, so they arrive exactly once and in order.
const (
	NoticeTarget = "railyard-$window"
	DemandTarget = "railyard-$demand"
	windowType   = "railyard.Window"
)

// NoticeKind says what a Notice changes. A sender ignores kinds that it does not know.
type NoticeKind uint8

const (
	// Resize sets the window to Size. The sender confirms it with a Demand.
	Resize NoticeKind = iota + 1
	// Pause means that Actor holds its share of the node's memory. Until Resume, a sender that has more than Size in flight to it sends
	// half as much as it processes.
	Pause
	// Resume ends a Pause.
	Resume
	// Control names an Actor whose messages may use the reserved credit. A trailing * matches any suffix.
	Control
	// Stall means that Actor has processed nothing for StallReport. It holds until the sender's query returns.
	Stall
	// Inquiry asks for a ChainLength (chain.go).
	Inquiry
	// ChainLength says in Size how many nodes the peer waits for in a row.
	ChainLength
	// Moving tells a sender that waits for memory that the actors which hold it make progress.
	Moving
	// Blocked means that a sender of the node waits for a peer, so its actors may only seem stuck. It repeats every StallReport while
	// that lasts (blocked.go).
	Blocked
)

// StallReport is how long a receiver holds a query before it sends a Stall.
const StallReport = time.Second

// Notice is an instruction from a receiver to a sender.
type Notice struct {
	Kind  NoticeKind
	Size  uint64
	Actor string
}

func (n Notice) encode() []byte {
	return append(binary.AppendUvarint([]byte{byte(n.Kind)}, n.Size), n.Actor...)
}

func parseNotice(b []byte) (n Notice, ok bool) {
	if len(b) == 0 {
		return n, false
	}
	size, length := binary.Uvarint(b[1:])
	if length <= 0 {
		return n, false
	}
	return Notice{Kind: NoticeKind(b[0]), Size: size, Actor: string(b[1+length:])}, true
}

// Demand is a sender's state. Each one replaces the last.
type Demand struct {
	// Resizes counts the Resize notices that the sender has applied.
	Resizes uint64
	// InUse is how much the sender has in flight or unprocessed, if that exceeds the window because it was shrunk. Otherwise it is 0.
	InUse uint64
	// Oldest and Least are the costs of the oldest and of the smallest message that wait only for a larger window, or 0.
	Oldest, Least uint64
	// More means that the window has held some message back since the last Resize.
	More bool
}

func (d Demand) encode() []byte {
	b := []byte{0}
	if d.More {
		b[0] = 1
	}
	for _, n := range []uint64{d.Resizes, d.InUse, d.Oldest, d.Least} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// ParseDemand decodes the payload of a message to DemandTarget. It ignores trailing bytes, which a later release may add.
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
