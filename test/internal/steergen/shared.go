package steergen

import (
	"math/rand/v2"
	"time"
)

// The TCP payload of a frame.
const (
	Ethernet = 1448
	Jumbo    = 8948
)

// QueueTime returns how long a full queue delays a packet.
func (r Rail) QueueTime() time.Duration {
	return time.Duration(float64(r.Queue) / r.Rate * float64(time.Second)).Round(100 * time.Microsecond)
}

// Port returns one direction of a rail whose bottleneck is a switch or a modem that buffers for the given time.
func Port(gbit float64, roundTrip, queue time.Duration, packet int) Rail {
	r := NIC(gbit, roundTrip)
	r.Packet = packet
	r.Queue = max(int(r.Rate*queue.Seconds()), 16*packet)
	r.Switched = true
	return r
}

// NewSharedSite returns a site whose two directions differ, and have bulk in both. Two in three are racks of three to eight hosts, in
// which the hub's NICs limit what it sends, and the ports of a switch what it receives. The others are offices of two to four hosts behind
// asymmetric lines.
func NewSharedSite(seed uint64) Site {
	d := dice{rand.New(rand.NewPCG(seed, 0x54a2ed))}
	s := Site{Seed: seed, Cut: -1, Idle: time.Duration(d.between(2e8, 2e9))}
	peers := 2 + d.IntN(6)
	if d.IntN(3) == 0 {
		peers = 1 + d.IntN(3)
		d.lines(&s)
	} else {
		d.rack(&s)
	}
	// The first peer has bulk both ways. The others make a fan-out, an incast, or a mix of both.
	others := d.IntN(3)
	for peer := range peers {
		ways := others
		if others == 2 {
			ways = d.IntN(3)
		}
		if peer == 0 || ways != 1 {
			s.Loads = append(s.Loads, d.bulk(peer, false))
		}
		if peer == 0 || ways != 0 {
			s.Loads = append(s.Loads, d.bulk(peer, true))
		}
	}
	s.Poll = oneOf(d, 0, 10*time.Millisecond)
	s.PollsBack = d.IntN(3) == 0
	return s
}

func (d dice) rack(s *Site) {
	gbit, trip := oneOf[float64](d, 1, 1, 2.5, 10), time.Duration(d.between(30, 300))*time.Microsecond
	queue := time.Duration(d.between(64, 256) * Jumbo / (gbit * Gbit) * float64(time.Second))
	shaped := d.IntN(3) == 0 // as in a cloud, the hub's own direction queues outside its kernel too
	s.Name = "rack"
	for range oneOf(d, 1, 2, 2, 2, 3) {
		out, in := NIC(gbit, trip), Port(gbit, trip, queue, Jumbo)
		out.Packet = Jumbo
		if shaped {
			out = in
		}
		s.Rails = append(s.Rails, out)
		s.Back = append(s.Back, in)
	}
}

func (d dice) lines(s *Site) {
	down, ratio := d.between(0.03, 0.3), d.between(2, 10)
	trip, queue := time.Duration(d.between(2e6, 3e7)), time.Duration(d.between(1e7, 5e7))
	s.Name = "lines"
	for range oneOf(d, 1, 2, 2) {
		s.Rails = append(s.Rails, Port(down, trip, queue, Ethernet))
		s.Back = append(s.Back, Port(down/ratio, trip, queue, Ethernet))
	}
}

// bulk returns a load that always has more to send.
func (d dice) bulk(peer int, back bool) Load {
	l := Load{Kind: oneOf(d, Puts, Gets), Size: 1 << 20 << d.IntN(4), Depth: 16}
	l = oneOf(d, l, l, Load{Kind: Flood, Size: 16 << 10, Depth: oneOf(d, 1, 4)}, Load{Kind: Streams, Size: 256 << 10, Depth: 4})
	l.Peer, l.Back = peer, back
	return l
}
