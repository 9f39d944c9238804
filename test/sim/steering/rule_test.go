package steering

import (
	"io"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTheRule(t *testing.T) {
	ratio := func(r float64) func(*verdict) { return func(v *verdict) { v.rate(fewerRails, r) } }
	late := func(v *verdict) {
		v.bound("latency", false)
		v.bound("latency", true) // against another reference
	}
	for name, c := range map[string]struct {
		of100  int
		flaw   func(*verdict)
		passes bool
	}{
		"all a little slower":   {100, ratio(0.95), true},
		"a low median":          {51, ratio(0.94), false},
		"two slow":              {2, ratio(0.5), true},
		"three slow":            {3, ratio(0.79), false},
		"one below half":        {1, ratio(0.49), false},
		"nothing moved in both": {1, ratio(math.NaN()), false},
		"two late":              {2, late, true},
		"three late":            {3, late, false},
		"one starved":           {1, func(v *verdict) { v.Starved = true }, false},
	} {
		all := newTally()
		for i := range 100 {
			v := newVerdict(outcome{})
			v.rate(onTCP, 1) // another reference must not dilute the misses
			if i < c.of100 {
				c.flaw(&v)
			} else {
				v.rate(fewerRails, 1)
				v.bound("latency", true)
			}
			all.add(v)
		}
		assert.Equal(t, c.passes, all.judge(io.Discard), name)
	}
}

func TestAnUnansweredCallCounts(t *testing.T) {
	s := newSite(siteOf(t, nics(1, 1, ms), 10*ms), 0)
	ratesAfter(s, 100*ms, 30*ms)
	few := s.outcome(30 * ms)
	assert.False(t, few.Starved)
	assert.InDelta(t, ms, few.P99, float64(ms/2), "three calls have a latency too")

	s.planes[0].Loss = 1
	ratesAfter(s, 20*ms, time.Second)
	none := s.outcome(time.Second)
	assert.True(t, none.Starved)
	assert.Greater(t, none.P99, time.Second)
}
