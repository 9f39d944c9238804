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

// nic is a link with one queue. Each background connection keeps a window there unless it is paused.
type nic struct {
	Meter
	now   time.Duration
	rate  float64
	conns []conn
	// foreground returns the rate that the foreground takes while the background keeps the link busy for a part of the time.
	foreground func(now time.Duration, busy float64) float64
	busy       float64
}

type conn struct {
	Ticket
	queued  float64
	checkAt time.Duration
}

const window = 64 << 10

func newNIC(rate float64, conns int) *nic {
	return &nic{now: time.Second, rate: rate, conns: make([]conn, conns), foreground: steady(0)}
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
		n.AddForeground(int(taken * tick.Seconds()))
		moved := n.serve((n.rate - taken) * tick.Seconds())
		n.busy += (moved/((n.rate-taken)*tick.Seconds()) - n.busy) / 4
		foreground += taken * tick.Seconds()
		background += moved
	}
	return foreground / d.Seconds() / n.rate, background / d.Seconds() / n.rate
}

// serve divides so many bytes among the connections that have any queued. Each reports a window when it has passed.
func (n *nic) serve(room float64) (moved float64) {
	waiting := 0.0
	for i := range n.conns {
		c := &n.conns[i]
		if c.checkAt != 0 && c.checkAt <= n.now {
			n.report(c, 0)
		}
		if c.checkAt == 0 && c.queued <= 0 {
			c.queued += window
		}
		if c.queued > 0 {
			waiting += float64(i + len(n.conns)) // unequal shares keep them out of step
		}
	}
	for i := range n.conns {
		if c := &n.conns[i]; c.queued > 0 {
			share := room * float64(i+len(n.conns)) / waiting
			moved += share
			if c.queued -= share; c.queued <= 0 {
				n.report(c, window)
			}
		}
	}
	return moved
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
