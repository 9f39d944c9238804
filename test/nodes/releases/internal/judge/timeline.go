package judge

import (
	"cmp"
	"slices"
	"time"
)

// span is the time from one moment up to another.
type span struct{ from, to time.Duration }

func (s span) length() time.Duration { return max(s.to-s.from, 0) }

func (s span) contains(at time.Duration) bool { return s.from <= at && at <= s.to }

func (s span) clip(other span) span { return span{max(s.from, other.from), min(s.to, other.to)} }

// without returns how much of the span none of the others covers.
func (s span) without(others []span) (rest time.Duration) {
	others = slices.SortedFunc(slices.Values(others), func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, other := range others {
		if other.length() > 0 {
			rest += span{s.from, min(other.from, s.to)}.length()
			s.from = max(s.from, other.to)
		}
	}
	return rest + s.length()
}

// afterAll returns the part of a span that follows every other one that it overlaps.
func (s span) afterAll(others ...[]span) span {
	for _, other := range slices.Concat(others...) {
		if other.from <= s.to {
			s.from = max(s.from, other.to)
		}
	}
	return s
}

func overlaps(spans []span, s span) bool {
	return slices.ContainsFunc(spans, func(other span) bool { return other.from <= s.to && s.from <= other.to })
}

// level is a number of bytes over time.
type level []step

type step struct {
	at    time.Duration
	bytes int
}

// holding is a number of bytes that count towards a level for a time.
type holding struct {
	span
	bytes int
}

func newLevel(holdings []holding) level {
	l := make(level, 0, 2*len(holdings))
	for _, h := range holdings {
		if h.length() > 0 {
			l = append(l, step{h.from, h.bytes}, step{h.to, -h.bytes})
		}
	}
	slices.SortFunc(l, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(l); i++ {
		l[i].bytes += l[i-1].bytes
	}
	return l
}

// above returns the times at which the level exceeds a limit.
func (l level) above(limit int) (spans []span) {
	for i := 0; i+1 < len(l); i++ {
		switch {
		case l[i].bytes <= limit:
		case len(spans) > 0 && spans[len(spans)-1].to == l[i].at:
			spans[len(spans)-1].to = l[i+1].at
		default:
			spans = append(spans, span{l[i].at, l[i+1].at})
		}
	}
	return spans
}

func (l level) peak() (top step) {
	for _, s := range l {
		if s.bytes > top.bytes {
			top = s
		}
	}
	return top
}
