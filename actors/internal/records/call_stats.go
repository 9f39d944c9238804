package records

import (
	"math/bits"
	"slices"
	"time"

	"railyard/internal/base/peerclock"
	"railyard/snapshot"
)

// period is the length of a window. The recent calls are those of the current window and the one before.
const period = 5 * time.Second

// histogram has the buckets of snapshot.Times. The last begins at 67 s.
type histogram struct {
	buckets [28]uint64
	sum     time.Duration
}

func (h *histogram) add(d time.Duration) {
	h.buckets[min(bits.Len64(uint64(d/time.Microsecond)), len(h.buckets)-1)]++
	h.sum += d
}

func (h *histogram) merge(o *histogram) {
	for i, n := range o.buckets {
		h.buckets[i] += n
	}
	h.sum += o.sum
}

func (h *histogram) times() snapshot.Times {
	return snapshot.Times{Buckets: slices.Clone(h.buckets[:]), Sum: h.sum}
}

// window has the calls that ended in one period.
type window struct {
	number  int64
	times   histogram
	slowest snapshot.Call
}

func keepSlower(kept, other *snapshot.Call) {
	if other.Parts.Total() > kept.Parts.Total() {
		*kept = *other
	}
}

// stats sums up calls. It holds no reference to a call or an endpoint.
type stats struct {
	times      histogram
	parts      snapshot.CallParts
	unanswered uint64
	windows    [2]window

	// These are set only in the copies that Report makes.
	open   int
	oldest snapshot.Call
}

func (s *stats) add(now peerclock.Time, c *snapshot.Call, answered bool) {
	total := c.Parts.Total()
	s.times.add(total)
	s.addParts(c.Parts)
	if !answered {
		s.unanswered++
	}
	if w := s.window(int64(now) / int64(period)); w != nil {
		w.times.add(total)
		keepSlower(&w.slowest, c)
	}
}

func (s *stats) addParts(p snapshot.CallParts) {
	s.parts.Credit += p.Credit
	s.parts.Network += p.Network
	s.parts.Target += p.Target
}

// window returns the window with that number, or nil if a later one has replaced it.
func (s *stats) window(number int64) *window {
	w := &s.windows[number&1]
	if w.number > number {
		return nil
	}
	if w.number < number {
		*w = window{number: number}
	}
	return w
}

func (s *stats) merge(o *stats) {
	s.times.merge(&o.times)
	s.addParts(o.parts)
	s.unanswered += o.unanswered
	s.open += o.open
	keepSlower(&s.oldest, &o.oldest)
	for i := range o.windows {
		if w := s.window(o.windows[i].number); w != nil {
			w.times.merge(&o.windows[i].times)
			keepSlower(&w.slowest, &o.windows[i].slowest)
		}
	}
}

func (s *stats) report(now peerclock.Time) snapshot.Calls {
	var recent histogram
	slowest := s.oldest
	for i := range s.windows {
		if w := &s.windows[i]; w.number >= int64(now)/int64(period)-1 {
			recent.merge(&w.times)
			keepSlower(&slowest, &w.slowest)
		}
	}
	if slowest.Parts.Total() > 0 {
		slowest.Cause = largestPart(slowest.Parts)
	}
	return snapshot.Calls{Times: s.times.times(), Parts: s.parts, Unanswered: s.unanswered, Open: s.open, Recent: recent.times(),
		Slowest: slowest}
}
