package steergen

import (
	"math/rand/v2"
	"slices"
	"time"
)

// NewWideSite returns two hosts with 2 to 16 NICs, of one speed or of two, and a load that keeps 1, 2 or 8 large transfers open. So few
// fill the NICs only if each transfer is divided among them.
func NewWideSite(seed uint64) Site {
	d := dice{rand.New(rand.NewPCG(seed, 0x31de))}
	s := Site{Seed: seed, Cut: -1, Idle: time.Duration(d.between(2e8, 4e9))}
	count := oneOf(d, 2, 3, 4, 8, 8, 16)
	s.Name, s.Rails = d.wideRails(count)
	l := Load{Kind: oneOf(d, Puts, Puts, Gets, Gets, Calls, Calls, Flood, Streams), Depth: oneOf(d, 1, 1, 1, 2, 8), Back: d.IntN(4) == 0}
	sizes := []int{1, 1, 2, 3, 4, 4, 5, 8, 11, 16} // MiB
	if count == 16 {
		sizes = sizes[4:]
	}
	l.Size = oneOf(d, sizes...) << 20
	switch l.Kind {
	case Streams:
		l.Size = 256 << 10
	case Flood:
		l.Size = 4 << 20
	case Calls: // more would wait for credit
		l.Size = min(l.Size, MessageWindow/l.Depth)
	default:
	}
	s.Loads = []Load{l}
	return s
}

func (d dice) wideRails(count int) (name string, rails []Rail) {
	trip := time.Duration(d.between(20, 50)) * time.Microsecond
	if d.IntN(3) > 0 {
		gbit := oneOf[float64](d, 10, 25, 25, 25)
		if count == 16 {
			gbit = 100
		}
		return "equal", slices.Repeat([]Rail{NIC(gbit, trip)}, count)
	}
	speeds := oneOf(d, [2]float64{25, 18}, [2]float64{25, 10}, [2]float64{25, 1}, [2]float64{100, 25}, [2]float64{100, 10})
	slow := 1 + d.IntN(count-1)
	rails = slices.Concat(slices.Repeat([]Rail{NIC(speeds[0], trip)}, count-slow), slices.Repeat([]Rail{NIC(speeds[1], trip)}, slow))
	d.Shuffle(count, func(i, j int) { rails[i], rails[j] = rails[j], rails[i] })
	return "mixed", rails
}
