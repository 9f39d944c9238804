package session

import (
	"maps"
	"slices"
)

// retained holds acknowledged messages that the peer cannot have delivered yet, because an earlier large message to the same target is
// incomplete (rule 12). If the session ends first, they are reported as undelivered. The peer's window bounds their size.
//
// Invariant: each target's list is in sending order, and starts with a large message that has not arrived whole.
type retained map[string][]queued

// retainLarge records a large message whose placeholder has been acknowledged.
func (m *messageSender) retainLarge(o *Op) {
	if m.retained == nil {
		m.retained = make(retained)
	}
	q := o.envelope()
	m.retained[q.target.S] = append(m.retained[q.target.S], *q)
}

// retainSmall copies small messages to one target that have just been acknowledged.
func (m *messageSender) retainSmall(acked []queued) {
	for _, q := range acked {
		q.payload, q.headers = clone(q.payload), clone(q.headers)
		m.retained[q.target.S] = append(m.retained[q.target.S], q)
	}
}

// largeEnded releases the messages that waited only for this large one.
func (s *Session) largeEnded(o *Op) {
	if err := o.err(); err != nil {
		s.undelivered(o.envelope(), err)
		return
	}
	target := o.envelope().target.S
	list := s.send.retained[target]
	for ; len(list) > 0; list = list[1:] {
		if large := list[0].large; large != nil {
			if !large.done || large.err() != nil {
				s.send.retained[target] = list
				return
			}
			s.pool.restore(large)
		}
		list[0] = queued{}
	}
	delete(s.send.retained, target)
}

// takeRetained removes and returns all retained messages, sorted by target.
func (m *messageSender) takeRetained() (all []queued) {
	for _, target := range slices.Sorted(maps.Keys(m.retained)) {
		all = append(all, m.retained[target]...)
	}
	m.retained = nil
	return all
}
