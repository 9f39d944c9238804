package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail/railtest"
)

const (
	totalRate = 125e6 // bytes per second, of all rails together
	// bulkSize takes 200 ms, and is more than the backlog at which senders of messages are paused.
	bulkSize = 24 << 20
	// shortQueue is for how long a transfer may wait behind bulk data in flight, as a median. longQueue is the limit for every one.
	shortQueue = 3 * time.Millisecond
	longQueue  = 40 * time.Millisecond
	// saturating is the least size at which a few operations at a time can fill the rails.
	saturating = 256 << 10
	// maxDepth is the number of messages in a backlog.
	maxDepth = 16
	// streamSwitch is more than a stream sends as messages, before it changes to puts.
	streamSwitch = 5 << 20
)

// thresholds are the sizes at which the library changes how it sends: packed, urgent, inline, the least and the largest chunk.
var thresholds = []int{2 << 10, 16 << 10, 32 << 10, 64 << 10, 256 << 10, 2 << 20}

// scenario is one kind of foreground beside one kind of bulk.
type scenario struct {
	links            links
	bulk, foreground kind
	size             int // of the foreground
}

func newScenario(seed uint64) scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	c := scenario{
		links:      randomLinks(r, railtest.DefaultBuffer),
		bulk:       bulkKinds[r.IntN(len(bulkKinds))],
		foreground: foregroundKinds[r.IntN(len(foregroundKinds))],
		size:       int(math.Exp2(8 + 13*r.Float64())),
	}
	if r.IntN(3) > 0 {
		c.size = thresholds[r.IntN(len(thresholds))] + []int{-128, 0, 1}[r.IntN(3)] // a message has a header
	}
	return c
}

func (c scenario) String() string {
	return fmt.Sprintf("%s of %d bytes beside %s, %v", c.foreground.name, c.size, c.bulk.name, c.links)
}

// figures are what a run measures.
type figures struct {
	alone, median, worst time.Duration
	// The parts of totalRate that the bulk gets alone, and that each gets at full speed.
	bulkAlone, bulk, foreground float64
	// turns is the mean time at which equal transfers finish, as a part of the last one's.
	turns float64
}

func (f figures) String() string {
	return fmt.Sprintf("alone %v, median %v, worst %v; bulk alone %.2f, shares %.2f and %.2f; turns %.2f",
		f.alone, f.median, f.worst, f.bulkAlone, f.foreground, f.bulk, f.turns)
}

func (c scenario) check(t *testing.T) (measured, problem string) {
	got := c.run(t)
	return got.String(), c.judge(got)
}

func (c scenario) run(t *testing.T) (got figures) {
	s := newSite(t, c.links)
	defer s.stop()
	equal := c.foreground
	if equal.continuous {
		equal = commonKinds[0]
	}
	got.turns = s.turns(equal) // this also lets the session measure its rails
	transfer := c.foreground.open(s, c.size)
	got.alone, _ = s.time(transfer)
	time.Sleep(3 * time.Second) // the session forgets the foreground
	if size := max(c.size, 64<<10); c.bulk.backlog {
		s.repeat(c.bulk.open(s, size), maxDepth)
		time.Sleep(seconds(4 * float64(size) / totalRate)) // until its first messages, which are no backlog, have arrived
	} else {
		s.repeat(c.bulk.open(s, bulkSize), 2)
	}
	time.Sleep(30 * time.Millisecond)
	got.bulkAlone = s.load(50 * time.Millisecond)
	for sent := 0; c.foreground.continuous && c.size > 64<<10 && sent < streamSwitch; sent += c.size {
		require.NoError(t, transfer())
	}
	got.median, got.worst = s.time(transfer)
	if c.size >= saturating && !c.bulk.computes && !c.bulk.backlog { // two backlogs of one size finish in turn
		period := seconds(12 * float64(max(c.size, 1<<20)) / totalRate)
		if c.bulk.background {
			period *= 6 // its share is less than one transfer in twelve
		}
		count := s.repeat(transfer, 8)
		time.Sleep(period / 4)
		for first := count.Load(); count.Load() == first; {
			time.Sleep(100 * time.Microsecond)
		}
		count.Store(0)
		total := s.load(period)
		got.foreground = float64(count.Load()) * float64(c.size) / period.Seconds() / totalRate
		got.bulk = total - got.foreground
	}
	return got
}

// judge returns what is wrong with the figures, or "".
func (c scenario) judge(got figures) string {
	slowdown, share, bulkShare := 2.5, 0.3, 0.25
	if c.bulk.background {
		slowdown, share, bulkShare = 1.4, 0.75, 0.02
	}
	fair := seconds(slowdown * max(got.alone.Seconds(), float64(min(c.size*c.links.rails, saturating))/totalRate))
	switch {
	case c.bulk.computes: // a rail waits for its reader
	case got.median > fair+shortQueue || got.worst > fair+longQueue:
		return "the foreground waits behind the bulk"
	case got.turns > 0.75:
		return "equal transfers do not finish in turn"
	case got.bulkAlone < 0.85:
		return "the bulk does not fill idle rails"
	case c.size < saturating, c.bulk.backlog:
	case got.foreground < share:
		return "the foreground gets less than its share"
	case got.bulk < bulkShare:
		return "the bulk starves"
	}
	return ""
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
