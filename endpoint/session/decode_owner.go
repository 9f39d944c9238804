package session

import "time"

// This file has the owner's side of decode acks (docs/internals/protocol.md, rule 12).

// DecodeQueueOwner is an owner that takes part in decode acks. The session calls it from inside its own methods, so it must not block, or
// call the session.
type DecodeQueueOwner interface {
	// SlowToDecode reports whether a large message of this end would hold up the peer's reader. concurrent says that the session has
	// several rails, even if some are down.
	SlowToDecode(typeName string, payload []byte, concurrent bool) bool
	// StartDecodeQueue starts a task that delivers the decode queue's messages.
	StartDecodeQueue(c DecodeQueue)
}

// DecodeQueue hands out one target's messages, from one that is slow to decode on. The owner calls it under the session's lock, and
// delivers without that. A closed session is not still until its decode queues have ended.
type DecodeQueue interface {
	// Next reports that the previous messages have been delivered, or that the session is closed. It returns messages that are quick to
	// decode, or else reports that the next one is slow. With neither, the decode queue has ended.
	Next(now time.Duration) (quick []Delivery, slow bool)
	// SlowSize returns the size of that slow message, and Target its actor. The owner may leave it where it is, and call Next again.
	SlowSize() int
	Target() string
	// Overtake looks at what has arrived behind that message since the previous call. It returns a copy of the latest query or nil, since a
	// sender must learn of its actor's progress even while its messages wait. It moves a Stop to the front, for Next, and reports whether
	// it has: that passes a mailbox too.
	Overtake() (query *Delivery, stop bool)
	// TakeSlow returns that slow message, once the owner is ready to decode it. It returns nil if the message has been declined
	// meanwhile, or the session is closed. Next follows in either case.
	TakeSlow() *Delivery
	// Arrived returns when the message from TakeSlow, and those before it, had fully arrived.
	Arrived() time.Duration
}
