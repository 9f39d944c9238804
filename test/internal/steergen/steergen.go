// Package steergen generates the networks on which steering is judged, and holds the floors that it must reach there. A [Site] has the
// speeds of a data center. A [Scenario] has slow, lossy and congested rails.
package steergen

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Rail is one plane of the network. All senders share its bottleneck.
type Rail struct {
	// Rate is in bytes per second, and Queue is the bytes that can wait at the bottleneck, besides those in a NIC (see Packet).
	Rate  float64
	Queue int
	// Burst is how many bytes a shaper lets pass at once after a pause.
	Burst int
	// Delay is one way. Loss is the probability that a packet is dropped, in either direction.
	Delay time.Duration
	Loss  float64
	// Flows is the number of foreign TCP transfers towards the receiver. Cross is the part of Rate taken by foreign traffic that does not
	// back off.
	Flows int
	Cross float64
	// Packet, if set, makes the sender's NIC the bottleneck. It takes packets of that many bytes, and applies backpressure instead of
	// dropping them. SocketBuffer, if set, bounds the unacknowledged bytes of a connection.
	Packet, SocketBuffer int
	// Switched puts the bottleneck of such packets into a switch, which drops what exceeds Queue.
	Switched bool
	// For the first Pause of each PauseEvery, the rail sends nothing in either direction, as under a switch's flow control.
	Pause, PauseEvery time.Duration
}

func (r Rail) String() string {
	return fmt.Sprintf("%.1f Mbit/s, delay %v, loss %.2f %%, queue %d KiB, burst %d KiB, %d flows, cross %.0f %%",
		r.Rate*8/1e6, r.Delay.Round(10*time.Microsecond), 100*r.Loss, r.Queue>>10, r.Burst>>10, r.Flows, 100*r.Cross)
}

// Scenario is a network and the load that each sender puts on it.
type Scenario struct {
	Seed    uint64
	Load    string
	Senders int
	Rails   []Rail
	// Changes happen one after the other, while the load runs.
	Changes []Change
}

// Change gives a rail another rate, delay or loss.
type Change struct {
	Rail int
	To   Rail
}

// After returns the network as it is after the first n changes, and without any further ones.
func (s Scenario) After(n int) Scenario {
	s.Rails = slices.Clone(s.Rails)
	for _, c := range s.Changes[:n] {
		s.Rails[c.Rail] = c.To
	}
	s.Changes = nil
	return s
}

func (s Scenario) String() string {
	lines := []string{fmt.Sprintf("seed %d: %d x %s", s.Seed, s.Senders, s.Load)}
	for i, r := range s.Rails {
		lines = append(lines, fmt.Sprintf("rail %d: %v", i, r))
	}
	for _, c := range s.Changes {
		lines = append(lines, fmt.Sprintf("then rail %d: %v", c.Rail, c.To))
	}
	return strings.Join(lines, "\n\t")
}

// Alone returns the scenario with only rail i, which does not change.
func (s Scenario) Alone(i int) Scenario {
	s.Rails, s.Changes = s.Rails[i:i+1], nil
	return s
}

var loads = []string{"requests", "messages", "stream", "put4k", "serial", "bulk"}

// New returns the scenario of a seed. No rail is favored: each draws all its properties from the same ranges. One rail then changes, and
// afterwards that is usually undone.
func New(seed uint64) Scenario {
	d := dice{rand.New(rand.NewPCG(seed, 0x5eed))}
	s := Scenario{Seed: seed, Load: loads[seed%uint64(len(loads))], Senders: 1 + d.IntN(4)}
	for range 2 + d.IntN(2) {
		s.Rails = append(s.Rails, d.rail())
	}
	if d.IntN(2) == 0 { // most sites buy their NICs and switches alike, and then every rail counts
		s.Rails[1] = s.Rails[0]
	}
	for i := range s.Rails {
		if d.IntN(3) == 0 {
			s.Rails[i].Burst = 32 << 10
		}
	}
	first := d.change(s.Rails)
	s.Changes = []Change{first, {first.Rail, s.Rails[first.Rail]}}
	if d.IntN(3) == 0 {
		s.Changes[1] = d.change(s.After(1).Rails)
	}
	return s
}

type dice struct{ *rand.Rand }

// between is uniform on a logarithmic scale.
func (d dice) between(low, high float64) float64 { return low * math.Pow(high/low, d.Float64()) }

func (d dice) delay() time.Duration { return time.Duration(d.between(50e3, 25e6)) }

func (d dice) queue(rate float64) int { return max(int(rate*d.between(0.002, 0.1)), 24<<10) }

func (d dice) rail() Rail {
	r := Rail{Rate: d.between(3e6, 100e6) / 8, Delay: d.delay()}
	r.Queue = d.queue(r.Rate)
	if d.IntN(2) == 0 {
		r.Loss = d.between(0.001, 0.1)
	}
	switch d.IntN(4) {
	case 0:
		r.Flows = 1 + d.IntN(2)
	case 1:
		r.Cross = d.between(0.1, 0.7)
	}
	return r
}

func (d dice) change(rails []Rail) Change {
	i := d.IntN(len(rails))
	r := rails[i]
	switch d.IntN(4) {
	case 0:
		r.Rate = d.between(3e6, 100e6) / 8
		r.Queue = d.queue(r.Rate)
	case 1: // a fault, such as a link that has negotiated its lowest speed
		r.Rate = d.between(0.5e6, 2e6) / 8
		r.Queue = d.queue(r.Rate)
	case 2:
		r.Delay = d.delay()
	case 3:
		if r.Loss > 0 {
			r.Loss = 0
		} else {
			r.Loss = d.between(0.001, 0.1)
		}
	}
	return Change{i, r}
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
