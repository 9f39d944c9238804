package session

import "slices"

// targetQueue is the large messages to one target that are not done. They are delivered in order, so a later one must not take a share of
// the lane from an earlier one. They count as one operation of their total size, and are all in one flow.
type targetQueue struct {
	key      flowKey
	messages fifo[*Op]
}

// resize chooses the flow for a queue that has grown to so many bytes, and reports whether that is another one. The queue keeps its
// flow while it is only one size too small for that. Otherwise a total that stays near a power of two would move all messages at each send.
func (b *targetQueue) resize(bytes uint64) (changed bool) {
	key := flowKey{sizeBits: sizeBits(bytes), several: b.messages.len() > 0}
	if b.key.several && (key.sizeBits == b.key.sizeBits || key.sizeBits == b.key.sizeBits-1) {
		return false
	}
	b.key = key
	return true
}

// joinTargetQueue adds a message that the pacer has counted to its target's queue, and moves the earlier ones if the flow changes.
func (l *largeMessages) joinTargetQueue(o *Op) {
	m := o.message()
	target := m.placeholder.target.S
	b := l.targetQueues[target]
	if b == nil {
		if l.targetQueues == nil {
			l.targetQueues = make(map[string]*targetQueue)
		}
		b = new(targetQueue)
		l.targetQueues[target] = b
	}
	if from := b.key; b.resize(l.s.pacer.byTarget[target]) && b.messages.len() > 0 {
		for g := range l.s.lanes.generations() {
			g.queue.move(from, b.messages.all())
		}
	}
	m.targetQueue = b
	b.messages.push(o)
}

// leaveTargetQueue removes a message that is done. The others keep their flow.
func (l *largeMessages) leaveTargetQueue(o *Op) {
	m := o.message()
	messages := &m.targetQueue.messages
	messages.remove(slices.Index(messages.all(), o))
	if messages.len() == 0 {
		delete(l.targetQueues, m.placeholder.target.S)
	}
}
