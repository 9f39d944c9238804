package paths

import (
	"cmp"
	"time"
)

// Siblings are rails on the same path.

// SiblingRails is the number of rails up to which siblings are added. The rest of MaxRails is kept for paths that replace failed ones.
const SiblingRails = MaxRails - 8

// Merge returns the state of a path that has rails in both states.
func Merge(a, b State) State {
	if min(a, b) == Dialing && max(a, b) <= Suspect {
		return max(a, b)
	}
	return min(a, b)
}

const (
	// SampleInterval is the time between two calls of Straggler.
	SampleInterval = time.Second
	// A sibling is slow if another is slowFactor times as fast. It is redialed after firstPatience such samples in a row. Each redial
	// doubles that, up to maxPatience, since there may be no better route.
	slowFactor                 = 3
	firstPatience, maxPatience = 3, 300
	// minSample is the number of bytes below which a sample says nothing.
	minSample = 128 << 10
)

// Sibling is the history of one sibling. The zero value is ready to use.
type Sibling struct {
	total, sent    uint64
	rate           float64
	ready          bool
	slow, patience int
}

// Sample records the bytes sent so far and the estimated capacity in bytes a second. ready means that the estimate can be trusted.
func (s *Sibling) Sample(total uint64, rate float64, ready bool) {
	s.total, s.sent, s.rate, s.ready = total, total-min(s.total, total), rate, ready
}

func (s *Sibling) loaded() bool { return float64(s.sent) >= s.rate*SampleInterval.Seconds()/2 }

// Straggler returns the index of the sibling to redial after a round of samples, or -1. Carrying little is not enough, since light
// traffic stays on one rail: its capacity must be low too, and in use, as probes of an idle rail queue behind its siblings' data.
func Straggler(siblings []*Sibling) int {
	best := siblings[0]
	for _, s := range siblings {
		if s.sent > best.sent {
			best = s
		}
	}
	if best.sent < minSample || best.rate == 0 || !best.loaded() {
		return -1
	}
	found := -1
	for i, s := range siblings {
		patience := cmp.Or(s.patience, firstPatience)
		switch s.slow++; {
		case !s.ready || !s.loaded():
			s.slow = 0
		case s.sent*slowFactor > best.sent || s.rate*slowFactor > best.rate:
			s.slow, s.patience = 0, max(patience-1, firstPatience)
		case s.slow >= patience && found < 0:
			s.slow, s.patience, found = 0, min(2*patience, maxPatience), i
		}
	}
	return found
}
