package demo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/endpoint/session"
	"railyard/internal/support/load"
)

func TestSlidersStartAtTheLoad(t *testing.T) {
	for share, percent := range map[float64]float64{0: 100, 1: 100, 0.1: 10} {
		l := newLive()
		l.begin(&run{options: Options{Pairs: 8, Load: share}})
		assert.InEpsilon(t, 41.6*percent, l.pace.Messages, 1e-9)
		assert.InEpsilon(t, 0.9e6*percent, l.pace.Puts, 1e-9)
	}
}

func TestSummaryTimesOnlyARejoinThatHappened(t *testing.T) {
	for want, rejoin := range map[string]*float64{"no rail rejoined": nil, "slowest rejoin 0 ms": millis(0)} {
		var sum Summary
		sum.add(Record{RejoinMs: rejoin}, false)
		out, s := screen(0)
		newPrinter(s, false).summary(sum)
		assert.Contains(t, out.String(), want)
	}
}

func TestTableShowsWhyThePeerGaveUp(t *testing.T) {
	for reason, want := range map[string]string{session.ErrRetiredByPeer.Error(): "silence", "": ""} {
		v := railView{reason: reason}
		v.explain(func() string { return "silence" })
		assert.Equal(t, want, v.reason)
	}
}

func TestOverlappingCutsHaveTheirOwnStalls(t *testing.T) {
	var gaps load.Gaps
	stall := func(from, to time.Duration) {
		gaps.Wait("put", from)
		gaps.Progress("put", to)
	}
	b := newBook(3)
	var cuts []*cut
	for rail, at := range []time.Duration{100 * ms, 1000 * ms, 1000 * ms} {
		cuts = append(cuts, &cut{at: at, record: Record{Rail: rail}})
		b.begin(cuts[rail])
	}
	gapOf := func(rail int, now time.Duration) float64 {
		return cuts[rail].complete(b.evidence(cuts[rail], now, func(from, to time.Duration) []report {
			return []report{{Worst: gaps.Worst(from, to, now)}}
		}), nil).GapMs
	}
	stall(100*ms, 130*ms)
	stall(999*ms, 3000*ms)
	assert.InDelta(t, 30, gapOf(0, 4000*ms), 0)
	assert.InDelta(t, 2000, gapOf(1, 4000*ms), 0)
	assert.InDelta(t, 2000, gapOf(2, 4000*ms), 0, "cuts of one step share their stall")

	cuts[1].end, cuts[2].end = 4000*ms, 4000*ms
	stall(5000*ms, 5070*ms)
	assert.InDelta(t, 70, gapOf(0, 6000*ms), 0, "the first cut has outlasted the others")
}
