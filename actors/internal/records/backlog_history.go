package records

import (
	"slices"
	"time"
)

const (
	// A mark is added once the newest is older than one part in precision of the oldest's age. That keeps ages this precise, and a day of
	// marks at about 200.
	precision = 16
	// ratePeriod is how often the start of the rates' interval moves on.
	ratePeriod = 5 * time.Second
)

// mark has an actor's counts at one time.
type mark struct {
	at                 time.Time
	arrived, processed int64
}

// history has the samples of an actor that has had a backlog at each of them.
type history struct {
	// marks are those that include a message which is still unprocessed, oldest first.
	marks []mark
	// The rates are measured from since, which next replaces after ratePeriod.
	since, next mark
	round       uint64 // the tracker's latest sample that found the backlog
	warned      bool
}

// observe adds a sample, and sets the age and the rates in f.
func (h *history) observe(now time.Time, f *found) {
	m := mark{now, f.Arrived, f.Arrived - int64(f.Remote)}
	if h.since.at.IsZero() {
		h.since, h.next = m, m
	}
	if now.Sub(h.next.at) >= ratePeriod {
		h.since, h.next = h.next, m
	}
	if seconds := now.Sub(h.since.at).Seconds(); seconds > 0 {
		f.arriving, f.processed = float64(m.arrived-h.since.arrived)/seconds, float64(max(m.processed-h.since.processed, 0))/seconds
	}
	h.marks = slices.DeleteFunc(h.marks, func(old mark) bool { return old.arrived <= m.processed })
	if len(h.marks) == 0 {
		h.marks, h.warned = append(h.marks, m), false
		return
	}
	f.age = now.Sub(h.marks[0].at)
	if last := h.marks[len(h.marks)-1]; m.arrived > last.arrived && now.Sub(last.at) >= f.age/precision {
		h.marks = append(h.marks, m)
	}
}
