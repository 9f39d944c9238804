package steergen

import (
	"math/rand/v2"
	"time"
)

// NewUnevenSite returns two hosts with one transfer at a time, whose paths differ in their rate or length, or of which one keeps pausing.
func NewUnevenSite(seed uint64) Site {
	d := dice{rand.New(rand.NewPCG(seed, 0x0dd))}
	s := Site{Seed: seed, Cut: -1, Idle: time.Duration(d.between(2e8, 4e9)), Name: oneOf(d, "unequal", "long", "pausing")}
	gbit, trip := oneOf[float64](d, 1, 10, 25), time.Duration(d.between(20e3, 200e3))
	if s.Name == "long" {
		gbit, trip = oneOf(d, 0.3, 1, 1, 10), time.Duration(d.between(1e6, 40e6))
	}
	s.Rails = []Rail{NIC(gbit, trip)}
	for range oneOf(d, 1, 1, 2, 3, 7) {
		switch s.Name {
		case "unequal":
			s.Rails = append(s.Rails, NIC(gbit*d.between(0.04, 1), trip))
		case "long":
			s.Rails = append(s.Rails, NIC(gbit*d.between(0.1, 1), time.Duration(float64(trip)*oneOf(d, 1, 1, d.between(1, 3)))))
		default:
			s.Rails = append(s.Rails, s.Rails[0])
		}
	}
	if last := &s.Rails[len(s.Rails)-1]; s.Name == "pausing" {
		last.Pause = time.Duration(d.between(1e6, 8e6))
		last.PauseEvery = time.Duration(float64(last.Pause) * d.between(3, 20))
	}
	d.Shuffle(len(s.Rails), func(i, j int) { s.Rails[i], s.Rails[j] = s.Rails[j], s.Rails[i] })
	s.Loads = []Load{{Kind: oneOf(d, Puts, Puts, Gets, Calls), Depth: 1, Size: int(d.between(256<<10, 16<<20)), Back: d.IntN(4) == 0}}
	return s
}
