package world

import (
	"bytes"
	"time"

	"railyard/test/nodes/releases/internal/program"
)

// note is a message of a type that has a serializer.
type note struct{ payload []byte }

// Serializer is an actors.Serializer. A node decodes a message when it arrives, however long it then waits for its actor.
type Serializer struct{ p *process }

func (Serializer) Name() string { return "notes" }

// TypeName accepts notes.
func (Serializer) TypeName(message any) string {
	if _, ok := message.(*note); ok {
		return "note"
	}
	return ""
}

// Encode returns the note's bytes.
func (s Serializer) Encode(message any) ([]byte, error) {
	w, payload := s.p.w, message.(*note).payload
	if w.Flows[w.recordOf(message).Flow].Allocates {
		return bytes.Clone(payload), nil
	}
	return payload, nil
}

// Decode returns a note. A sender decodes too, to report a message as undelivered.
func (s Serializer) Decode(_ string, payload []byte) (any, error) {
	w, n := s.p.w, &note{payload}
	m := w.recordOf(n)
	if m.To != s.p.index {
		return n, nil
	}
	if rate := w.Flows[m.Flow].DecodeRate; rate != 0 {
		time.Sleep(program.Transfer(m.Size, rate))
		if s.p.gone.Load() { // the process has exited in the middle, so no actor may record the message
			return &note{}, nil
		}
	}
	if s.p.role == standby {
		w.mark(m, &m.Strayed, "has reached the standby")
		return &note{}, nil
	}
	w.arrived(m)
	return n, nil
}
