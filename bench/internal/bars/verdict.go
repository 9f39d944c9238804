package bars

import (
	"math"

	"github.com/aclements/go-moremath/stats"
)

// Verdict is what the rounds so far say about a bar.
type Verdict string

// The verdicts. A line without a bar has none.
const (
	Holds     Verdict = "ok"
	Fails     Verdict = "FAILS"
	Undecided Verdict = "undecided"
)

// confidence is that of the interval around a median. Five rounds are the fewest that reach it.
const confidence = 0.9

// interval returns the confidence interval of the median, which assumes no distribution. With too few values it is unbounded.
func interval(values []float64) (low, high float64) {
	_, low, high = stats.QuantileCI(len(values), 0.5, confidence).SampleCI(stats.Sample{Xs: values})
	return low, high
}

// judge decides only if the whole interval is on one side of the bar.
func (b Bar) judge(ratios []float64) Verdict {
	if b.Limit == 0 {
		return ""
	}
	least, most := b.Limit, math.Inf(1)
	if b.AtMost {
		least, most = math.Inf(-1), b.Limit
	}
	switch low, high := interval(ratios); {
	case low >= least && high <= most:
		return Holds
	case high < least || low > most:
		return Fails
	}
	return Undecided
}

// wantsRound reports whether a row needs another round after so many. A figure for users gets enough for an interval.
func (b *Books) wantsRound(r Row, done int, o Options) bool {
	for _, x := range r.Bars {
		ratios, err := b.ratios(r, x)
		switch {
		case done > 0 && err != nil: // a side has failed
		case x.Limit == 0:
			if done < o.FigureRounds || x.Label.Load != "" && done < o.Rounds {
				return true
			}
		case done < o.Rounds || done < o.MaxRounds && x.judge(ratios) == Undecided:
			return true
		}
	}
	return false
}
