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

// TestNobodyWaitsForATroubledMember only catches a broadcast that hangs, or that goes at the pace of a member a hundred times slower.
// The limit is twice the worst of 100 runs, rounded up. The report has the floors.
func TestNobodyWaitsForATroubledMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const limit = 5
	l := links{8 << 20, gigabit, labRoundTrip, 2}
	one := l.oneGet(t)
	for _, c := range []speedCheck{
		{name: "crawling", members: 8, fault: crawl, victims: []int{1}},
		{name: "killed", members: 8, fault: kill, after: 0.5, victims: []int{4}},
	} {
		ratio := float64(l.broadcast(t, c, one, 1, 0)[0]) / float64(one)
		t.Logf("%s: %.2f times one get", c.name, ratio)
		assert.Less(t, ratio, float64(limit), c.name)
	}
}
