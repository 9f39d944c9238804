package session

import "slices"

// backlog is the large messages to one target that are not done. They are delivered in order, so a later one must not take a share of
// the lane from an earlier one. They count as one operation of their total size, and are all in one flow.
type backlog struct {
	key      flowKey
	messages fifo[*Op]
}

// resize chooses the flow for a backlog that has grown to so many bytes, and reports whether that is another one. The backlog keeps its
// flow while it is only one size too small for that. Otherwise a total that stays near a power of two would move all messages at each send.
func (b *backlog) resize(bytes uint64) (changed bool) {
	key := flowKey{sizeBits: sizeBits(bytes), backlog: b.messages.len() > 0}
	if b.key.backlog && (key.sizeBits == b.key.sizeBits || key.sizeBits == b.key.sizeBits-1) {
		return false
	}
	b.key = key
	return true
}

// joinBacklog adds a message that the pacer has counted to its target's backlog, and moves the earlier ones if the flow changes.
func (l *largeMessages) joinBacklog(o *Op) {
	m := o.message()
	target := m.placeholder.target.S
	b := l.backlogs[target]
	if b == nil {
		if l.backlogs == nil {
			l.backlogs = make(map[string]*backlog)
		}
		b = new(backlog)
		l.backlogs[target] = b
	}
	if from := b.key; b.resize(l.s.pacer.byTarget[target]) && b.messages.len() > 0 {
		for g := range l.s.lanes.generations() {
			g.queue.move(from, b.messages.all())
		}
	}
	m.backlog = b
	b.messages.push(o)
}

// leaveBacklog removes a message that is done. The others keep their flow.
func (l *largeMessages) leaveBacklog(o *Op) {
	m := o.message()
	messages := &m.backlog.messages
	messages.remove(slices.Index(messages.all(), o))
	if messages.len() == 0 {
		delete(l.backlogs, m.placeholder.target.S)
	}
}
