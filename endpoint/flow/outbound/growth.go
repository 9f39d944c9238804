package outbound

import "railyard/wire"

// Credit pays for a message's encoding, and a rail's reader decodes a small message whatever that takes. Only a message with a decode ack
// can stay encoded, and it then keeps the later ones to its target encoded too. So a small one asks for that as a checkpoint, when those
// that grow would outrun the memory that the peer has set aside.

const (
	// plainGrowth is how many times its cost a message may take before the rest counts as growth. Protobuf with many small parts comes near
	// that, and checkpoints would slow a flood of it by a tenth. The receiver's budget follows it by shrinking the window.
	plainGrowth = 16
	// Between their checkpoints, the targets together may grow by 1/uncheckedDivisor of the window, and each by leastUnchecked.
	uncheckedDivisor = 4
	leastUnchecked   = wire.MaxInline
)

// checkpointDue reports whether a message that is about to be sent with credit must be a checkpoint, and counts its growth if not.
//
// Nothing is counted while the window's size would cover the growth even if all that is in flight or unprocessed grew like this message.
// So those that pass in this way add at most that size, if they grow alike.
func (o *Outbox) checkpointDue(m *Message, cost uint64) bool {
	growth, size, used := m.Heap-plainGrowth*cost, o.s.PeerWindowSize(), o.inUse()+cost
	if growth*used <= size*cost || m.IsReply() || o.isControl(&m.Target, cost) {
		return false
	}
	share := float64(min(o.credit.inFlight(&m.Target), used)) / float64(used)
	c := m.Target.Cache
	if c.unchecked += growth; c.unchecked <= max(uint64(share*float64(size/uncheckedDivisor)), leastUnchecked) {
		return false
	}
	c.unchecked = 0
	return true
}
