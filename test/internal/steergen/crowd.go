package steergen

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// The names of the sites of NewCrowdSite.
const (
	Reader      = "a reader beside a rebuild"
	Light       = "light traffic beside a rebuild"
	Clients     = "many clients"
	SlowClients = "many clients on slow links"
	Lone        = "a lone client"
)

// NewCrowdSite returns a hub with 2 to 200 peers, which share its NICs. Of ten, four have a reader beside a rebuild, two a rebuild beside
// light traffic, three many clients with one transfer each, on fast links or slow ones, and one a lone client that has a slow NIC
// among fast ones.
func NewCrowdSite(seed uint64) Site {
	d := dice{rand.New(rand.NewPCG(seed, 0xc20bd))}
	s := Site{Seed: seed, Cut: -1, Idle: time.Duration(d.between(2e8, 2e9)), KnownSpeeds: d.IntN(2) == 0, HubAccepts: d.IntN(4) > 0}
	switch kind := seed % 10; {
	case kind < 4:
		s.Name = Reader
		d.rebuild(&s, Load{Kind: oneOf(d, Puts, Gets, Gets, Replies), Size: 256 << 10 << d.IntN(4), Depth: oneOf(d, 1, 1, 2, 4)})
	case kind < 6:
		s.Name = Light
		d.rebuild(&s, Load{Kind: oneOf(d, Gets, Replies), Size: oneOf(d, 200, 200, 4<<10), Depth: 1,
			Pause: oneOf(d, 10*time.Millisecond, 50*time.Millisecond, time.Second)})
	case kind < 8:
		d.clients(&s)
	case kind < 9:
		d.clients(&s)
		slow := Rail{Rate: oneOf(d, 0.005, 0.01, 0.02) * Gbit, Delay: 50 * time.Microsecond, Queue: 4 << 20, SocketBuffer: 4 << 20}
		s.Name, s.Rails = SlowClients, slices.Repeat([]Rail{slow}, len(s.Rails))
	default:
		d.lone(&s)
	}
	return s
}

// rebuild gives the first peer a load, and all others background transfers in its direction.
func (d dice) rebuild(s *Site, l Load) {
	trip := time.Duration(d.between(30, 200)) * time.Microsecond
	s.Rails = slices.Repeat([]Rail{NIC(oneOf(d, 0.5, 1, 1, 2.5, 10), trip)}, oneOf(d, 1, 2, 2, 2, 4))
	l.Back = d.IntN(2) == 0
	s.Loads = []Load{l}
	other := Load{Kind: oneOf(d, Puts, Gets), Size: 256 << 10 << d.IntN(5), Depth: oneOf(d, 4, 8), Back: l.Back, Background: true}
	for peers := int(2 * math.Pow(100, d.Float64()*d.Float64())); other.Peer < peers-1; {
		other.Peer++
		s.Loads = append(s.Loads, other)
	}
}

// clients gives 16 to 64 peers one get or call at a time. Some sites have as many again, in between, that only poll.
func (d dice) clients(s *Site) {
	s.Name, s.Rails = Clients, slices.Repeat([]Rail{NIC(25, 30*time.Microsecond)}, oneOf(d, 4, 8))
	l, pollers := Load{Kind: oneOf(d, Gets, Replies), Size: 4 << 10 << d.IntN(5), Depth: 1}, oneOf(d, 0, 0, 1, 2)
	for range 16 + d.IntN(49) {
		l.Peer = len(s.Loads)
		s.Loads = append(s.Loads, l)
		for range d.IntN(pollers + 1) {
			s.Loads = append(s.Loads, Load{Kind: Replies, Size: 100, Depth: 1, Pause: 100 * time.Millisecond, Peer: len(s.Loads)})
		}
	}
}

func (d dice) lone(s *Site) {
	const trip = 30 * time.Microsecond
	fast := slices.Repeat([]Rail{NIC(25, trip)}, oneOf(d, 1, 2, 4))
	s.Name, s.Rails = Lone, slices.Insert(fast, d.IntN(2)*d.IntN(len(fast)+1), NIC(1, trip))
	s.Loads = []Load{{Kind: oneOf(d, Gets, Replies, Calls), Size: oneOf(d, 1<<10, 4<<10, 16<<10, 64<<10), Depth: 1}}
}
