package sabotage

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"railyard/internal/support/load"
	"railyard/wire"
)

// swaps records which of the messages to one actor exchange their numbers. A batch may be copied or resent on another connection, and
// the receiver keeps whichever comes first. So every transmission of a message must get the same number.
type swaps struct {
	highest uint64   // of the numbers that have passed
	firsts  []uint64 // each changes places with its successor
}

// reorder returns the frame with the numbers that the saboteur gives its messages.
func (e *editor) reorder(b *batch) []byte {
	out := slices.Clone(b.frame[:wire.HeaderSize])
	for i := range b.records {
		r := &b.records[i]
		if r.typ == e.saboteur.config.Numbered && e.renumber(&r.message) {
			out = wire.AppendMessage(out, &r.message)
		} else {
			out = append(out, b.frame[r.from:r.to]...)
		}
	}
	return b.patch(out)
}

// renumber reports whether it has changed the message's number.
func (e *editor) renumber(m *wire.Message) bool {
	var numbered load.Numbered
	if proto.Unmarshal(m.Payload, &numbered) != nil {
		return false
	}
	sequence := e.saboteur.numberFor(m.Target.Name, numbered.Sequence)
	if sequence == numbered.Sequence {
		return false
	}
	numbered.Renumber(sequence)
	payload, err := proto.Marshal(&numbered)
	if err != nil {
		return false
	}
	m.Payload = payload
	return true
}

// numberFor returns the number with which a message arrives. A swap counts once its second message has passed.
func (s *Saboteur) numberFor(target string, sequence uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.swaps[target]
	if sequence > w.highest {
		switch {
		case s.swapping == target:
			s.swapping = ""
			s.doneLocked()
		case s.swapping == "" && s.dueLocked():
			s.swapping = target
			w.firsts = append(w.firsts, sequence)
		}
		w.highest = sequence
		s.swaps[target] = w
	}
	switch {
	case slices.Contains(w.firsts, sequence):
		return sequence + 1
	case slices.Contains(w.firsts, sequence-1):
		return sequence - 1
	}
	return sequence
}
