package main

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"railyard/internal/support/testenv"
)

func TestSeeds(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range uint64(10) {
		runSeed(t, seed+1, func(problem, trace string) { t.Errorf("seed %d: %s\n%s", seed+1, problem, trace) })
	}
}

// In virtual time the load of the machine does not matter.
func TestSpeed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	l := links{labSize, labRate, labRoundTrip, 2}
	one := l.oneGet(t)
	for _, c := range speedChecks {
		if c.name == "8" || c.name == "8-slow" || c.name == "8-killed" {
			assert.Less(t, float64(l.broadcast(t, c, one, 1, 0)[0])/float64(one), c.floor, c.name)
		}
	}
	slower := links{labSize / 2, labRate / 2, labRoundTrip, 2} // usually 1.43
	one = slower.oneGet(t)
	assert.Less(t, float64(slower.broadcast(t, speedCheck{members: 8}, one, 1, 0)[0])/float64(one), 1.7, "on slower links")
	for _, s := range seriesChecks(labRoundTrip) {
		if s.name == "1M-1G-slow-2" || s.name == "1M-1G-slow-sender-2" || s.name == "1M-1G-slow-1" || s.name == "8M-1G-crawling-1" {
			ratios, _, ok := s.run(t)
			assert.True(t, ok, "%s: %.2f", s.name, ratios)
		}
	}
}
