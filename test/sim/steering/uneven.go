package steering

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"railyard/test/internal/steergen"
)

// aloneFloor is the least rate of a lone transfer, as a part of what it gets on the best of its NICs alone.
const aloneFloor = 1 / 1.15

// bestAlone returns a site with only the rail that would deliver its transfer first, if none paused, and one that does not if it can.
func bestAlone(s steergen.Site) steergen.Site {
	takes := func(r steergen.Rail) time.Duration {
		return seconds(float64(s.Loads[0].Size)/r.Rate) + 2*r.Delay + min(r.Pause, 1)
	}
	s.Rails = []steergen.Rail{slices.MinFunc(s.Rails, func(a, b steergen.Rail) int { return int(takes(a) - takes(b)) })}
	return s
}

// playUneven measures a site of steergen.NewUnevenSite. Its rate leaves out the rests between two transfers, without which one pause would
// delay only one of many. As many transfers as it measures come before those.
func playUneven(spec steergen.Site, verbose bool) []outcome {
	l, rounds := spec.Loads[0], wideTransfers
	if spec.Name == "pausing" {
		rounds *= 10
	}
	spec.Loads = nil
	s := newSite(spec, 0)
	s.runFor(spec.Idle)
	transfer, random := s.hosts[direction(l)].transfer(l), rand.New(rand.NewPCG(spec.Seed, 0))
	var busy time.Duration
	for round := range 2 * rounds {
		began, done := s.now, false
		transfer(func() {
			done = true
			if round >= rounds {
				busy += s.now - began
			}
		})
		for !done {
			s.runFor(time.Millisecond)
		}
		s.runFor(time.Duration(random.Int64N(int64(2 * time.Millisecond))))
		if verbose {
			fmt.Println(s)
		}
	}
	var o outcome
	o.Rates[direction(l)] = float64(rounds*l.Size) / busy.Seconds()
	return []outcome{o}
}

// judgeUneven runs such a site, and compares it with its best rail alone.
func judgeUneven(s steergen.Site, verbose bool) verdict {
	v, way := newVerdict(playUneven(s, verbose)[0]), direction(s.Loads[0])
	ratio := v.Rates[way] / playUneven(bestAlone(s), false)[0].Rates[way]
	v.note("%s, %.2f Gbit/s", s.Name, v.Rates[way]/steergen.Gbit)
	v.rate(fewerRails, ratio)
	v.bound("floors", ratio >= aloneFloor)
	return v
}
