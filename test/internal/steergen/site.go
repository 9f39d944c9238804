package steergen

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Gbit is a gigabit per second, in bytes per second.
const Gbit = 1e9 / 8

// ShareFloor is the part of an equal share of its direction below which a peer's bulk starves.
const ShareFloor = 0.25

// Kind is what a load does.
type Kind string

// The kinds of loads.
const (
	Puts    Kind = "puts"    // Depth operations of Size bytes are always open
	Gets    Kind = "gets"    // likewise
	Calls   Kind = "calls"   // Depth callers each send Size bytes, and wait for a short reply
	Replies Kind = "replies" // Depth callers each send a short request, and wait for a reply of Size bytes
	Flood   Kind = "flood"   // Depth senders each send to an actor of their own as fast as they may
	Bursts  Kind = "bursts"  // Depth messages go to one actor, which answers the last; then the sender pauses
	Streams Kind = "streams" // Depth streams each have StreamWindow in flight, in puts that are released in order
)

// StreamWindow is the default window of a stream, and MessageWindow the most that a session's messages have in flight.
const (
	StreamWindow  = 4 << 20
	MessageWindow = 32 << 20
)

// Load is one part of a site's traffic. Its data flows from the hub to a peer, unless Back is set.
type Load struct {
	Kind        Kind
	Size, Depth int
	Peer        int
	Back        bool
	// Background marks puts and gets with rma.Background.
	Background bool
	// Pause is the time between two operations of a caller.
	Pause time.Duration
}

func (l Load) String() string {
	text := fmt.Sprintf("%s %d x %d KiB %s %d", l.Kind, l.Depth, l.Size>>10, map[bool]string{false: "to", true: "from"}[l.Back], l.Peer)
	if l.Background {
		text += " in the background"
	}
	if l.Pause > 0 {
		text += fmt.Sprint(" every ", l.Pause)
	}
	return text
}

// Window returns the most bytes that the load has in flight.
func (l Load) Window() float64 {
	switch l.Kind {
	case Flood:
		return MessageWindow
	case Streams:
		return float64(l.Depth * StreamWindow)
	default:
		return float64(l.Depth * l.Size)
	}
}

// Site is a hub and its peers, with a mix of loads between them. All sessions share the hub's links.
type Site struct {
	Seed  uint64
	Name  string
	Rails []Rail
	// Back, if set, has the direction towards the hub of each rail. Otherwise the rails are symmetric.
	Back  []Rail
	Loads []Load
	// Poll is the interval of small calls to the first peer beside the loads, in both directions if PollsBack is set. 0 means none.
	Poll      time.Duration
	PollsBack bool
	// Idle is how long the session exists before the loads begin.
	Idle time.Duration
	// Cut is the index of a rail that is cut under load and later repaired, or -1.
	Cut int
	// HubAccepts has the peers open the sessions. With KnownSpeeds, the kernels know the rates of their NICs.
	HubAccepts, KnownSpeeds bool
}

func (s Site) String() string {
	var rails []string
	for i, r := range s.Rails {
		rail := fmt.Sprintf("%.3g@%v", r.Rate/Gbit, 2*r.Delay)
		if s.Back != nil {
			rail += fmt.Sprintf(" (queue %v; back %.3g, queue %v)", r.QueueTime(), s.Back[i].Rate/Gbit, s.Back[i].QueueTime())
		}
		if r.Pause > 0 {
			rail += fmt.Sprintf(" (pauses for %v in %v)", r.Pause, r.PauseEvery)
		}
		rails = append(rails, rail)
	}
	shown := len(s.Loads)
	if shown > 16 {
		shown = 2
	}
	text := fmt.Sprintf("%s [%s] buffer %d MiB; %v", s.Name, strings.Join(rails, " "), s.Rails[0].SocketBuffer>>20, s.Loads[:shown])
	if shown < len(s.Loads) {
		text += fmt.Sprintf(" and %d more", len(s.Loads)-shown)
	}
	if s.KnownSpeeds {
		text += "; known speeds"
	}
	if s.Poll > 0 {
		text += fmt.Sprintf("; a call every %v%s", s.Poll, map[bool]string{true: " both ways"}[s.PollsBack])
	}
	if s.Cut >= 0 {
		text += fmt.Sprintf("; rail %d is cut", s.Cut)
	}
	return text
}

// Peers returns the number of hosts besides the hub.
func (s Site) Peers() int {
	n := 1
	for _, l := range s.Loads {
		n = max(n, l.Peer+1)
	}
	return n
}

// Directions returns rail i from the hub, and towards it.
func (s Site) Directions(i int) [2]Rail {
	if s.Back == nil {
		return [2]Rail{s.Rails[i], s.Rails[i]}
	}
	return [2]Rail{s.Rails[i], s.Back[i]}
}

// RoundTrip returns that of the farthest rail.
func (s Site) RoundTrip() time.Duration {
	return 2 * slices.MaxFunc(s.Rails, func(a, b Rail) int { return cmp.Compare(a.Delay, b.Delay) }).Delay
}

// Rate returns the sum of the rails' rates, as far as their socket buffers allow them.
func (s Site) Rate() (sum float64) {
	for _, r := range s.Rails {
		sum += min(r.Rate, float64(r.SocketBuffer)/(2*r.Delay).Seconds())
	}
	return sum
}

// WithoutSlowest returns the site without its slowest rail, which among equals is the farthest. ok is false if that would leave none
// while a rail is cut.
func (s Site) WithoutSlowest() (less Site, ok bool) {
	i := slices.Index(s.Rails, slices.MinFunc(s.Rails, func(a, b Rail) int {
		return cmp.Or(cmp.Compare(a.Rate, b.Rate), cmp.Compare(b.Delay, a.Delay))
	}))
	s.Rails = slices.Delete(slices.Clone(s.Rails), i, i+1)
	if s.Back != nil {
		s.Back = slices.Delete(slices.Clone(s.Back), i, i+1)
	}
	switch {
	case s.Cut == i:
		s.Cut = len(s.Rails) // the phases stay, but no rail is cut
	case s.Cut > i:
		s.Cut--
	}
	return s, len(s.Rails) > 1 || len(s.Rails) == 1 && s.Cut != 0
}

// NIC returns a clean rail between hosts whose socket buffers are tuned for it.
func NIC(gbit float64, roundTrip time.Duration) Rail {
	return Rail{Rate: gbit * Gbit, Delay: roundTrip / 2, Packet: min(int(gbit*(16<<10)), 64<<10), SocketBuffer: 256 << 20}
}

// NewSite returns the site of a seed.
func NewSite(seed uint64) Site {
	d := dice{rand.New(rand.NewPCG(seed, 0x517e))}
	s := Site{Seed: seed, Cut: -1, Idle: time.Duration(d.between(2e8, 4e9))}
	s.Name, s.Rails = d.rails()
	if d.IntN(2) == 0 { // Linux's default
		for i := range s.Rails {
			s.Rails[i].SocketBuffer = 4 << 20
		}
	}
	s.Loads = []Load{d.load(s)}
	switch other := d.load(s); d.IntN(4) {
	case 0:
		other.Back = !s.Loads[0].Back
		s.Loads = append(s.Loads, other)
	case 1:
		other.Back = s.Loads[0].Back
		if other.Kind != Bursts && s.Loads[0].Kind != Bursts {
			s.Loads = append(s.Loads, other)
		}
	}
	s.Poll, s.PollsBack = oneOf(d, 0, 0, 500*time.Millisecond, 100*time.Millisecond, time.Millisecond, time.Microsecond), d.IntN(3) == 0
	if len(s.Rails) > 1 && d.IntN(5) == 0 {
		s.Cut = d.IntN(len(s.Rails))
	}
	return s
}

// NewOpposingSite returns a site with bulk in both directions, which few seeds of NewSite have. At half of them the queues build up in a
// switch with deep buffers, where the sender's kernel does not limit them.
func NewOpposingSite(seed uint64) Site {
	s, d := NewSite(seed), dice{rand.New(rand.NewPCG(seed, 0x0990))}
	if s.Rate() > 60*Gbit { // a run would end before the two loads have found their balance
		s.Name, s.Rails = "equal", slices.Repeat([]Rail{NIC(oneOf[float64](d, 1, 10), s.RoundTrip())}, 2)
	}
	if d.IntN(2) == 0 {
		s.Name += ", deep buffers"
		for i := range s.Rails {
			s.Rails[i].Queue = 64 << 20
		}
	}
	s.Cut, s.Loads = -1, []Load{d.bulk(0, false), d.bulk(0, true)}
	return s
}

func oneOf[T any](d dice, list ...T) T { return list[d.IntN(len(list))] }

func (d dice) rails() (name string, rails []Rail) {
	near := func() time.Duration { return time.Duration(d.between(10, 200)) * time.Microsecond }
	n, trip := oneOf(d, 1, 2, 2, 2, 2, 3, 4, 4, 8), near()
	switch d.IntN(6) {
	case 0:
		speeds := oneOf(d, []float64{10, 25}, []float64{25, 100}, []float64{10, 100}, []float64{40, 100}, []float64{100, 400})
		for i := range max(min(n, 4), 2) {
			rails = append(rails, NIC(speeds[i%2], trip))
		}
		d.Shuffle(len(rails), func(i, j int) { rails[i], rails[j] = rails[j], rails[i] })
		return "unequal", rails
	case 1: // each connection has a limit and a route of its own
		for range n {
			rails = append(rails, NIC(5, 50*time.Microsecond+trip+near()/4))
		}
		return "cloud", rails
	case 2:
		gbit, far := oneOf[float64](d, 1, 1, 2.5, 5, 10), time.Duration(d.between(10, 150))*time.Millisecond
		for range min(n, 3) {
			rails = append(rails, NIC(gbit, far+time.Duration(d.IntN(2))*far/10))
		}
		return "region", rails
	}
	rails = slices.Repeat([]Rail{NIC(oneOf[float64](d, 10, 10, 25, 25, 40, 100, 100, 200, 400), trip)}, n)
	if d.IntN(3) == 0 {
		return "equal", rails
	}
	rails = rails[:min(n, 7)]
	return "managed", slices.Insert(rails, d.IntN(2)*d.IntN(len(rails)+1), NIC(1, oneOf(d, trip, max(trip, near()), near())))
}

func (d dice) load(s Site) Load {
	l := Load{Kind: oneOf(d, Puts, Puts, Gets, Calls, Calls, Flood, Flood, Flood, Bursts, Streams), Back: d.IntN(4) == 0}
	if l.Kind == Flood && s.Rate() > 250*Gbit { // no host encodes messages at that rate
		l.Kind = Puts
	}
	switch l.Kind {
	case Puts, Gets:
		l.Size, l.Depth = 4<<10<<d.IntN(15), 1<<d.IntN(7)
	case Calls, Replies:
		l.Size, l.Depth = 1<<10<<d.IntN(8), 1<<d.IntN(7)
	case Flood:
		l.Size, l.Depth = oneOf(d, 1<<10, 4<<10, 16<<10, 16<<10, 30<<10), oneOf(d, 1, 1, 4, 16)
	case Bursts:
		l.Size = oneOf(d, 1<<10, 16<<10)
		l.Depth = 256 << 10 << d.IntN(5) / l.Size
	case Streams:
		l.Size, l.Depth = oneOf(d, 32<<10, 256<<10), oneOf(d, 1, 4, 16)
	}
	return l
}
