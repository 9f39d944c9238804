package share

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const (
	ms   = time.Millisecond
	tick = ms / 4
)

// nic is a link with one queue. Each background connection keeps depth chunks there unless it is paused.
type nic struct {
	Meter
	now          time.Duration
	rate         float64
	conns        []conn
	chunk, depth int
	inStep       bool // the connections get equal shares, so they report at the same time
	// foreground returns the rate that the foreground takes while the background keeps the link busy for a part of the time.
	foreground func(now time.Duration, busy float64) float64
	busy       float64
	uncounted  int // a session reports its foreground in units
}

type conn struct {
	Ticket
	chunks  int
	passed  float64 // of the first
	checkAt time.Duration
}

const window, unit = 64 << 10, 16 << 10

func newNIC(rate float64, conns int) *nic {
	return &nic{now: time.Second, rate: rate, conns: make([]conn, conns), chunk: window, depth: 1, foreground: steady(0)}
}

// reader takes a part of the rate alone, and falls to a tenth of that as the background fills the link.
func (n *nic) reader(part float64) func(time.Duration, float64) float64 {
	return func(_ time.Duration, busy float64) float64 { return n.rate * part * (1 - 0.9*busy) }
}

func steady(rate float64) func(time.Duration, float64) float64 {
	return func(time.Duration, float64) float64 { return rate }
}

// run returns the parts of the link's rate that the foreground and the background get.
func (n *nic) run(d time.Duration) (foreground, background float64) {
	for end := n.now + d; n.now < end; n.now += tick {
		taken := n.foreground(n.now, n.busy)
		if n.uncounted += int(taken * tick.Seconds()); n.uncounted >= unit {
			n.AddForeground(n.uncounted)
			n.uncounted = 0
		}
		moved := n.serve((n.rate - taken) * tick.Seconds())
		n.busy += (moved/((n.rate-taken)*tick.Seconds()) - n.busy) / 4
		foreground += taken * tick.Seconds()
		background += moved
	}
	return foreground / d.Seconds() / n.rate, background / d.Seconds() / n.rate
}

// serve divides so many bytes among the connections that have any queued. Each reports a chunk when it has passed.
func (n *nic) serve(room float64) (moved float64) {
	waiting := 0.0
	for i := range n.conns {
		c := &n.conns[i]
		if c.checkAt != 0 && c.checkAt <= n.now {
			n.report(c, 0)
		}
		switch {
		case c.checkAt != 0:
		case n.phase == free:
			c.chunks = n.depth
		default: // between pauses, a session keeps its queue short
			c.chunks = max(c.chunks, 1)
		}
		if c.chunks > 0 {
			waiting += n.weight(i)
		}
	}
	for i := range n.conns {
		if c := &n.conns[i]; c.chunks > 0 {
			share := room * n.weight(i) / waiting
			moved += share
			if c.passed += share; c.passed >= float64(n.chunk) {
				c.chunks, c.passed = c.chunks-1, c.passed-float64(n.chunk)
				n.report(c, n.chunk)
			}
		}
	}
	return moved
}

func (n *nic) weight(conn int) float64 {
	if n.inStep {
		return 1
	}
	return float64(conn + len(n.conns))
}

func (n *nic) report(c *conn, bytes int) {
	c.checkAt = 0
	if pause := n.AddBackground(n.now, bytes, &c.Ticket); pause > 0 {
		c.checkAt = n.now + pause
	}
}

func TestAReaderKeepsItsRateAndTheBackgroundGoesOn(t *testing.T) {
	for _, c := range []struct {
		rate  float64
		conns int
	}{{250e6, 6}, {250e6, 400}, {2e6, 2}} {
		n := newNIC(c.rate, c.conns)
		n.foreground = n.reader(0.9)
		n.run(10 * time.Second)
		reader, background := n.run(30 * time.Second)
		assert.Greater(t, reader/0.9, 0.7, "%v", c)
		assert.Greater(t, background, 0.04, "%v", c)
	}
}

func TestTheBackgroundFillsWhatASteadyLoadLeaves(t *testing.T) {
	for _, part := range []float64{0, 0.001, 0.2, 0.5} {
		n := newNIC(250e6, 6)
		n.foreground = steady(part * n.rate)
		n.run(3 * time.Second)
		_, background := n.run(10 * time.Second)
		assert.Greater(t, background/(1-part), 0.975, "beside %v", part)
	}
}

// A transfer on a long path moves its window once in each round trip, whatever the background does.
func TestBurstsAreNoGain(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = func(now time.Duration, _ float64) float64 {
		if now%(110*ms) < 25*ms {
			return 0.8 * n.rate
		}
		return 0
	}
	foreground, background := n.run(20 * time.Second)
	assert.Greater(t, background/(1-foreground), 0.92)
}

func TestALightCallerCostsTheBackgroundLittle(t *testing.T) {
	for part, least := range map[float64]float64{0.005: 0.97, 0.03: 0.75} {
		n := newNIC(250e6, 6)
		n.foreground = n.reader(part)
		_, background := n.run(10 * time.Second)
		assert.Greater(t, background, least, "beside %v", part)
	}
}

// This reader suffers only from a link that is nearly full.
func TestTheBackgroundTakesWhatTheReaderDoesNotMiss(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = func(_ time.Duration, busy float64) float64 { return n.rate * 0.2 * (1 - 0.5*max(busy-0.9, 0)/0.1) }
	reader, background := n.run(10 * time.Second)
	assert.Greater(t, reader/0.2, 0.8)
	assert.Greater(t, background, 0.55)
}

func TestTheBackgroundFollowsAReaderThatComesAndGoes(t *testing.T) {
	n := newNIC(250e6, 6)
	for range 3 {
		n.foreground = steady(0.002 * n.rate) // trials have become rare when the reader begins
		n.run(200 * ms)
		_, background := n.run(3300 * ms)
		assert.Greater(t, background, 0.95)
		n.foreground = n.reader(0.9)
		n.run(150 * ms)
		reader, _ := n.run(time.Second)
		assert.Greater(t, reader/0.9, 0.75)
	}
}

func TestTurnsAreTheLowestThatAreFree(t *testing.T) {
	var turns Turns
	for i := range 2 * turnCount {
		assert.Equal(t, i%turnCount, turns.Take())
	}
	turns.Release(5)
	assert.Equal(t, 2*turnCount-1, turns.Held())
	assert.Equal(t, 5, turns.Take())
}

// untilTrial reports a window of the background at each step, beside a little foreground, until a trial has begun.
func (n *nic) untilTrial(step time.Duration) {
	for n.phase != trying {
		n.now += step
		n.AddForeground(window / 16)
		n.report(&n.conns[0], window)
	}
}

// A prefetch of 1 MB/s leaves the link nearly idle. A reader that happens to begin in its trial has gained nothing from that.
func TestAReaderThatBeginsInATrialDoesNotSlowALightBackground(t *testing.T) {
	const step, steps = 64 * ms, 64
	n := newNIC(250e6, 1)
	n.untilTrial(step)
	c, sent := &n.conns[0], 0
	for range steps {
		n.now += step
		n.AddForeground(5 * window)
		if n.report(c, 0); c.checkAt == 0 {
			n.report(c, window)
			sent++
		}
	}
	assert.Greater(t, sent, steps*3/4, "only trials may pause it")
}

// Only the background's connections move the meter on, so a trial stays open if the last of them closes.
func TestATrialThatWasLeftOpenDoesNotHarmALaterReader(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = n.reader(0.9)
	for n.phase != trying {
		n.run(tick)
	}
	clear(n.conns)
	n.now += time.Hour
	n.run(2 * time.Second)
	reader, _ := n.run(5 * time.Second)
	assert.Greater(t, reader/0.9, 0.7)
}

// keeps returns the part of its rate that a reader keeps beside the background, once that has run for a while.
func (n *nic) keeps(part float64) float64 {
	n.foreground = n.reader(part)
	n.run(5 * time.Second)
	reader, _ := n.run(30 * time.Second)
	return reader / part
}

// The link is busy throughout, but the meter hears of that only every 0.1 s.
func TestAGapBetweenLumpsIsNoEmptyQueue(t *testing.T) {
	n := newNIC(62e6, 100)
	n.inStep, n.depth = true, 2
	assert.Greater(t, n.keeps(0.9), 0.7)
}

func TestTrialsAreRareIfQueuesTakeLongToDrain(t *testing.T) {
	n := newNIC(250e6, 30)
	n.depth = 64
	assert.Greater(t, n.keeps(0.9), 0.7)
}

func TestATrialOnASlowLinkSeesEnoughOfTheReader(t *testing.T) {
	n := newNIC(500e3, 1)
	n.chunk = 4 << 10
	assert.Greater(t, n.keeps(0.5), 0.7)
}

func TestATrialOnAFastLinkOutlastsTheReadersRoundTrip(t *testing.T) {
	n := newNIC(250e6, 1)
	reader, seen := n.reader(0.9), make([]float64, 5*ms/tick)
	n.foreground = func(now time.Duration, busy float64) float64 {
		seen = append(seen[1:], busy)
		return reader(now, seen[0])
	}
	got, _ := n.run(10 * time.Second)
	assert.Greater(t, got/0.9, 0.7)
}

// This reader has so much in flight that it suffers only from a full link, and then at once.
func TestThePaceStopsShortOfAFullLink(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = func(_ time.Duration, busy float64) float64 {
		if busy > 0.97 {
			return 0.1 * n.rate
		}
		return 0.6 * n.rate
	}
	got, _ := n.run(10 * time.Second)
	assert.Greater(t, got/0.6, 0.95)
}

func TestATrialPausesATrickleOnlyBriefly(t *testing.T) {
	n := newNIC(250e6, 1)
	n.untilTrial(time.Second)
	assert.LessOrEqual(t, n.conns[0].checkAt-n.now, 250*ms)
}

// TCP doubles a transfer's window just when the trial begins. From then on, its rate varies by itself.
func TestASlowStartCostsTheBackgroundLittle(t *testing.T) {
	n := newNIC(250e6, 6)
	for n.foreground = steady(0.1 * n.rate); n.phase != trying; {
		n.run(tick)
	}
	n.foreground = func(now time.Duration, _ float64) float64 { return n.rate * (0.16 + 0.04*float64(now/(80*ms)%2)) }
	foreground, background := n.run(2 * time.Second)
	assert.Greater(t, background/(1-foreground), 0.75)
}

func TestASmallGainIsNotWorthPacing(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = func(_ time.Duration, busy float64) float64 { return n.rate * 0.5 * (1 - 0.08*busy) }
	foreground, background := n.run(10 * time.Second)
	assert.Greater(t, background/(1-foreground), 0.97)
}

// Its disk has limited the reader so far. Now the link does, at the same rate.
func TestTrialsNeverBecomeTooRareForALoadThatChanges(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = steady(0.09 * n.rate)
	n.run(100 * time.Second)
	assert.Greater(t, n.keeps(0.9), 0.7)
}

// A session takes a while to trust its rails again. Until then, the background must not take what the reader leaves.
func TestAReaderThatRecoversSlowlyGetsItsWholeRate(t *testing.T) {
	n := newNIC(250e6, 6)
	reader, trust := n.reader(0.9), 0.0
	n.foreground = func(now time.Duration, busy float64) float64 {
		if trust = min(trust*1.002, 1); n.phase == free {
			trust = 0.3
		}
		return min(reader(now, busy), trust*n.rate)
	}
	got, _ := n.run(10 * time.Second)
	assert.Greater(t, got/0.9, 0.6)
}

// Beside the background, this reader has given up one of two NICs. It tries that again only when it learns that they were cleared.
func TestATrialMakesTheReaderTryAllNICs(t *testing.T) {
	n := newNIC(250e6, 6)
	seen, both := uint32(0), false
	n.foreground = func(time.Duration, float64) float64 {
		clearings := n.AddForeground(0)
		both, seen = (both || clearings != seen) && n.phase != free, clearings
		if both {
			return 0.9 * n.rate
		}
		return 0.45 * n.rate
	}
	got, _ := n.run(10 * time.Second)
	assert.Greater(t, got/0.9, 0.8)
}

func TestUselessTrialsStopDisturbingTheForeground(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = steady(0.2 * n.rate)
	n.run(10 * time.Second)
	before := n.AddForeground(0)
	n.run(20 * time.Second)
	assert.Equal(t, before, n.AddForeground(0))
}

func TestAGainThatEndsWithTheTrialCostsOneWindow(t *testing.T) {
	n := newNIC(250e6, 6)
	n.foreground = func(time.Duration, float64) float64 {
		if n.phase == trying {
			return 0.3 * n.rate
		}
		return 0.15 * n.rate
	}
	for n.phase != climbing {
		n.run(tick)
	}
	n.run(60 * ms)
	assert.Equal(t, free, n.phase)
}
