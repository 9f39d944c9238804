package steergen

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// The names of the campuses of NewCampus.
const (
	AllToAll = "all-to-all"
	FanOut   = "fan-out"
	Gather   = "gather"
	Backup   = "copies beside a backup"
)

// Duplex is the two directions of a NIC, as its host sees them, or of a line, as the first site does.
type Duplex struct{ Out, In Rail }

func (d Duplex) String() string { return fmt.Sprintf("%.3g/%.3g", d.Out.Rate*8/1e6, d.In.Rate*8/1e6) }

// Campus is hosts at one site or two. Each has NICs of its own, and all traffic between the sites shares one line.
//
// In a Backup, the first host sends background transfers and a reader's blocks to the last, over the line. Now and then it also copies Size
// bytes in the background to the second. Otherwise Size bytes move once between each pair that the name implies, all at the same time.
type Campus struct {
	Seed uint64
	Name string
	// Hosts has the kind of NIC of each host, which has NICs of them. Those from Far on are at the second site.
	Hosts     []Duplex
	NICs, Far int
	Line      Duplex
	Kind      Kind // Puts or Gets
	Size      int
	// Inward reverses the transfers of a Backup.
	Inward      bool
	KnownSpeeds bool
}

func (c Campus) String() string {
	text := fmt.Sprintf("%s by %s of %d KiB, inward %v; %d NICs of %v Mbit/s",
		c.Name, c.Kind, c.Size>>10, c.Inward, c.NICs, c.Hosts[:c.Far])
	if c.Far < len(c.Hosts) {
		text += fmt.Sprintf(", and %v behind a line of %v with %v", c.Hosts[c.Far:], c.Line, 2*c.Line.Out.Delay)
	}
	if c.KnownSpeeds {
		text += "; known speeds"
	}
	return text
}

// NewCampus returns 3 to 9 hosts with NICs of 5 Mbit/s to 1 Gbit/s. Some hosts are far slower than the others, some send more slowly than
// they receive, and half of the campuses have a second site.
func NewCampus(seed uint64) Campus {
	d := dice{rand.New(rand.NewPCG(seed, 0xca3b05))}
	c := Campus{Seed: seed, Name: []string{Backup, AllToAll, FanOut, AllToAll, Gather}[seed%5], NICs: oneOf(d, 1, 2, 2, 2, 3),
		Kind: oneOf(d, Puts, Gets), KnownSpeeds: d.IntN(2) == 0}
	gbit := oneOf(d, 0.005, 0.01, 0.025, 0.1, 1)
	if c.Name == Backup {
		gbit = oneOf(d, 0.5, 1)
	}
	c.Hosts = slices.Repeat([]Duplex{d.nic(gbit, oneOf[float64](d, 1, 1, 1, 4))}, 3+d.IntN(7))
	c.Far = len(c.Hosts)
	if c.Name == Backup {
		c.Hosts, c.Far, c.Line, c.Size, c.Inward = c.Hosts[:3], 2, d.line(d.between(0.002, 0.02)), 2<<20<<d.IntN(3), d.IntN(2) == 0
		return c
	}
	for range oneOf(d, 0, 0, 1, 2) {
		c.Hosts[d.IntN(len(c.Hosts))] = d.nic(max(gbit/oneOf[float64](d, 4, 10, 100), 0.002), oneOf[float64](d, 1, 1, 4))
	}
	if d.IntN(2) == 0 {
		c.Far, c.Line = 1+d.IntN(len(c.Hosts)-1), d.line(max(gbit*d.between(0.1, 2), 0.01))
	}
	c.Size = 4 << 20 / len(c.Hosts) << d.IntN(2)
	return c
}

// nic returns a NIC that sends so many times more slowly than it receives. Its own queue holds senders back, and its switch port drops.
func (d dice) nic(gbit, asymmetry float64) Duplex {
	const roundTrip = 100 * time.Microsecond
	out := NIC(gbit/asymmetry, roundTrip)
	out.Packet = Ethernet
	out.Queue = oneOf(d, 0, 128<<10, 1<<20) // a driver or a shaper may take more from each connection than Linux's TCP would queue
	return Duplex{out, Port(gbit, roundTrip, time.Duration(d.between(5e6, 3e8)), Ethernet)}
}

func (d dice) line(gbit float64) Duplex {
	trip, queue := time.Duration(d.between(1e6, 4e7)), time.Duration(d.between(2e7, 2e8))
	line := Duplex{Port(gbit, trip, queue, Ethernet), Port(max(gbit/oneOf[float64](d, 1, 1, 4, 10), 0.002), trip, queue, Ethernet)}
	if d.IntN(2) == 0 {
		line.Out, line.In = line.In, line.Out
	}
	return line
}
