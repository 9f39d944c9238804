// Package steergen generates the networks on which steering is judged, and holds the floors that it must reach there. A seed gives the
// same scenario in the simulator (test/sim/steering) and in the lab (test/lab/steering).
package steergen

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"
)

// Rail is one plane of the network. All senders share its bottleneck.
type Rail struct {
	// Rate is in bytes per second, and Queue is the bytes that can wait at the bottleneck.
	Rate  float64
	Queue int
	// Burst is how many bytes a shaper lets pass at once after a pause. The generator leaves it 0.
	Burst int
	// Delay is one way. Loss is the probability that a packet is dropped, in either direction.
	Delay time.Duration
	Loss  float64
	// Flows is the number of foreign TCP transfers towards the receiver. Cross is the part of Rate taken by foreign traffic that does not
	// back off.
	Flows int
	Cross float64
}

func (r Rail) String() string {
	return fmt.Sprintf("%.1f Mbit/s, delay %v, loss %.2f %%, queue %d KiB, %d flows, cross %.0f %%",
		r.Rate*8/1e6, r.Delay.Round(10*time.Microsecond), 100*r.Loss, r.Queue>>10, r.Flows, 100*r.Cross)
}

// Scenario is a network and the load that each sender puts on it.
type Scenario struct {
	Seed    uint64
	Load    string
	Senders int
	Rails   []Rail
}

func (s Scenario) String() string {
	lines := []string{fmt.Sprintf("seed %d: %d x %s", s.Seed, s.Senders, s.Load)}
	for i, r := range s.Rails {
		lines = append(lines, fmt.Sprintf("rail %d: %v", i, r))
	}
	return strings.Join(lines, "\n\t")
}

// Alone returns the scenario with only rail i.
func (s Scenario) Alone(i int) Scenario {
	s.Rails = s.Rails[i : i+1]
	return s
}

var loads = []string{"requests", "messages", "stream", "put4k", "serial", "bulk"}

// New returns the scenario of a seed. No rail is favored: each draws all its properties from the same ranges.
func New(seed uint64) Scenario {
	random := rand.New(rand.NewPCG(seed, 0x5eed))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	s := Scenario{Seed: seed, Load: loads[seed%uint64(len(loads))], Senders: 1 + random.IntN(4)}
	for range 2 + random.IntN(2) {
		r := Rail{Rate: between(3e6, 100e6) / 8, Delay: time.Duration(between(50e3, 25e6))}
		r.Queue = max(int(r.Rate*between(0.002, 0.1)), 24<<10)
		if random.IntN(2) == 0 {
			r.Loss = between(0.001, 0.1)
		}
		switch random.IntN(4) {
		case 0:
			r.Flows = 1 + random.IntN(2)
		case 1:
			r.Cross = between(0.1, 0.7)
		}
		s.Rails = append(s.Rails, r)
	}
	return s
}

// Result is what all senders together achieved.
type Result struct {
	PerSecond float64
	P99       time.Duration
}

// Best returns the index of the rail that was best alone: the one with the highest throughput. Paced loads reach the same throughput on
// several rails, so among those within 2 % the lowest p99 decides.
func Best(alone []Result) (best int) {
	most := 0.0
	for _, r := range alone {
		most = max(most, r.PerSecond)
	}
	qualifies := func(r Result) bool { return r.PerSecond >= 0.98*most }
	for i, r := range alone {
		if qualifies(r) && (!qualifies(alone[best]) || r.P99 < alone[best].P99) {
			best = i
		}
	}
	return best
}

// Meets reports whether a result reaches the floors, given that of the best rail alone.
func (r Result) Meets(best Result) bool {
	return r.PerSecond >= 0.8*best.PerSecond && r.P99 <= 2*best.P99+5*time.Millisecond
}

// Compare describes a result beside that of the best rail alone.
func (r Result) Compare(best Result) string {
	return fmt.Sprintf("throughput %.2fx  p99 %6.1f ms (alone %.1f)",
		r.PerSecond/best.PerSecond, r.P99.Seconds()*1e3, best.P99.Seconds()*1e3)
}
