package program

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	ms       = time.Millisecond
	fastLink = 125e6
	// messageBudget bounds the messages of a group, and with them the CPU time of a run.
	messageBudget = 3000
)

// generator draws a program as groups of like peers. The traits of a group are independent, except where the API or the cost of a run
// ties them.
type generator struct {
	*Program
	rng    *rand.Rand
	groups int
	// shared lists the targets at the hub, which later groups may send to as well.
	shared []int
	// later holds the flows that targets wait for, by target.
	later map[int]Flow
}

// Generate returns the program of a seed.
func Generate(seed uint64) *Program {
	g := &generator{Program: &Program{Seed: seed, Rails: 1}, rng: rand.New(rand.NewPCG(seed, 48)), later: make(map[int]Flow)}
	groups, peers := g.plan()
	for g.Scale = pick(g, 32, 32, 32, 16); g.MaxMemory() < peers*384*KiB; {
		g.Scale /= 2
	}
	if g.chance(4) {
		g.Scale = 1
	}
	if peers < 20 && g.chance(25) {
		g.Rails = 2
	}
	g.Nodes = []Node{{Fate: Stays, Old: g.chance(30)}}
	for _, s := range groups {
		g.group(s)
	}
	for i := range g.Targets {
		if f, ok := g.later[i]; ok {
			f.Group, g.Targets[i].Until = g.groups, len(g.Flows)
			g.Flows = append(g.Flows, f)
			g.groups++
		}
	}
	g.Nodes[len(g.Nodes)-1].Old = !g.Nodes[0].Old
	g.addLives()
	return g.Program
}

// shape is what a group costs.
type shape struct {
	peers           int
	flood, outbound bool
}

// plan draws up to three groups that flood, and then up to three light ones. Targets may add a peer for each group.
func (g *generator) plan() (groups []shape, peers int) {
	floods := pick(g, 0, 1, 1, 1, 2, 2, 3)
	for i := range floods + pick(g, 1, 2, 2, 3) {
		s := shape{peers: g.between(1, 6), flood: i < floods, outbound: g.chance(25)}
		switch {
		case s.flood && s.outbound:
			s.peers = pick(g, s.peers, g.between(7, 32))
		case s.flood:
			s.peers = pick(g, 1, s.peers, g.between(7, 12))
		case i == floods && g.chance(60):
			s.peers = min(pick(g, g.between(12, 24), g.between(16, 36), g.magnitude(24, 160)), 132-peers)
		}
		if i == 0 && !s.flood {
			s.peers = max(s.peers, 2)
		}
		groups, peers = append(groups, s), peers+s.peers
	}
	return groups, peers
}

func (g *generator) chance(percent int) bool   { return g.rng.IntN(100) < percent }
func (g *generator) between(low, high int) int { return low + g.rng.IntN(high-low+1) }
func pick[T any](g *generator, from ...T) T    { return from[g.rng.IntN(len(from))] }

// magnitude returns a number whose logarithm is uniform.
func (g *generator) magnitude(low, high int) int {
	return int(float64(low) * math.Pow(float64(max(low, high))/float64(low), g.rng.Float64()))
}

func (g *generator) moment(from, to time.Duration) time.Duration {
	return time.Duration(g.between(int(from/ms), int(to/ms))) * ms
}

// byteBudget bounds what a group sends to targets that keep up.
func (g *generator) byteBudget() int { return max(64*MiB, g.MaxMemory()/2) }

func (g *generator) addNode(n Node) int {
	n.Old = g.chance(50)
	g.Nodes = append(g.Nodes, n)
	return len(g.Nodes) - 1
}

func (g *generator) addTarget(t Target) int {
	g.Targets = append(g.Targets, t)
	return len(g.Targets) - 1
}

// group adds peers, with a flow for each and sometimes a second, light one.
func (g *generator) group(s shape) {
	n, flood, outbound := s.peers, s.flood, s.outbound
	peer := Node{Delay: pick(g, ms/10, ms, 10*ms, 50*ms, 100*ms), Rate: fastLink, Fate: Stays}
	f := g.light(n)
	if flood {
		f = g.flood()
	}
	t, joined := g.target(&f, n, outbound)
	if flood {
		g.fit(&f, &t, &peer, n)
	}
	if f.To = joined; joined < 0 && !outbound {
		f.To = g.addTarget(t)
		if flood && t.Behavior != Fast { // a busy actor attracts others
			g.shared = append(g.shared, f.To, f.To, f.To)
		} else if t.Delay == 0 { // a client's session does not
			g.shared = append(g.shared, f.To)
		}
	}
	first, begin, span := len(g.Nodes), g.moment(1000*ms, 3000*ms), pick(g, 0, 500*ms, 2000*ms)
	if !flood {
		begin, span = g.moment(1000*ms, 6000*ms), pick(g, 0, 500*ms, 3000*ms)
		if f.Rounds >= 5 && g.chance(50) { // steady clients
			begin, span, f.Rounds = g.moment(200*ms, 1500*ms), 500*ms, int(8500*ms/f.Gap)
			if f.Op == Request || f.Op == Put {
				f.Rounds = int(8500 * ms / (f.Gap + t.Delay + 2*peer.Delay))
			}
		}
	}
	g.fate(&peer, &f, begin, outbound)
	f.Group, f.Connected = g.groups, g.chance(50) || outbound && peer.Fails()
	for i := range n {
		f.From, f.Start = g.addNode(peer), begin+(span*time.Duration(i)/time.Duration(n)).Round(ms)
		if outbound {
			t.Node = f.From
			f.From, f.To = 0, g.addTarget(t)
		} else if f.Actor != Spread {
			f.Actor = i % t.Actors
		}
		g.Flows = append(g.Flows, f)
	}
	g.groups++
	if n <= 12 && peer.Fate == Stays && g.chance(20) {
		g.second(first, n)
	}
}

// second gives some peers another flow, to a fast target.
func (g *generator) second(first, n int) {
	f := g.light(n)
	f.Group, f.To, f.Start = g.groups, g.addTarget(Target{Behavior: Fast, Actors: 1}), g.moment(2000*ms, 6000*ms)
	for f.From = first; f.From < first+n; f.From++ {
		g.Flows = append(g.Flows, f)
	}
	g.groups++
}

// light returns a flow with a fixed amount of work: small messages at a pace, a large one, or a batch.
func (g *generator) light(n int) Flow {
	f := Flow{Op: pick(g, Post, Post, Post, Send, Try, Async, Request, Request, Request, Request, Stream, Put),
		Reply: 16, Burst: 1, Rounds: g.between(1, 2), Gap: g.moment(200*ms, 500*ms)}
	large := min(g.MaxMessage()/4, g.byteBudget()/n/f.Rounds)
	switch g.between(1, 6) {
	case 1, 2:
		f.Size = g.magnitude(large/8, large)
		if f.Op == Try || f.Op == Async { // v0.2.0 lets one actor have half of the window
			f.Size /= f.Rounds
		}
	case 3:
		f.Burst = g.between(2, min(100, messageBudget/n/2))
		f.Size = max(16, g.magnitude(large/8, large)/f.Burst/f.Rounds)
	default:
		f.Size, f.Rounds = g.magnitude(16, 2*KiB), g.between(5, 20)
	}
	if f.Op == Request && g.chance(30) {
		f.Size, f.Reply = f.Reply, f.Size
	}
	return f
}

func (g *generator) flood() Flow {
	f := Flow{Op: pick(g, Post, Post, Post, Post, Send, Send, Send, Send, Send, Request, Stream, Put), Flood: true, Reply: 16, Burst: 1,
		Size: g.magnitude(g.Window()/256, g.Window()/16)}
	if f.Op == Request || f.Op == Put {
		f.Burst = g.between(1, 8)
	}
	return f
}

// target draws what a group sends to. It returns the index of a target that exists already, or -1.
func (g *generator) target(f *Flow, n int, outbound bool) (t Target, joined int) {
	message := f.Op != Stream && f.Op != Put
	if message && f.Op != Request && !outbound && len(g.shared) > 0 && g.chance(50) {
		joined = pick(g, g.shared...)
		return g.Targets[joined], joined
	}
	t = Target{Behavior: Fast, Actors: 1}
	switch {
	case f.Op == Put:
	case !f.Flood && f.Op != Stream && f.Burst == 1 && g.chance(60): // a session for each client
		t.Behavior, t.Actors, t.Delay = Slow, n, g.moment(20*ms, 200*ms)
	case !f.Flood && message && !outbound:
		t.Behavior = pick(g, Fast, Fast, Fast, Pooled, Forwards, Calls)
	case !f.Flood:
	case f.Op == Request:
		t.Behavior = pick(g, Fast, Pooled)
	case outbound || !message:
		t.Behavior = pick(g, Fast, Fast, Slow, Stuck)
	default:
		t.Behavior = pick(g, Slow, Slow, Slow, Stuck, Stuck, Routed, Routed, Pooled, Forwards, Calls, Waits, Waits, Waits)
		if n == 1 && g.chance(70) || g.chance(15) {
			t.Behavior = Fast
		}
	}
	g.detail(&t, f, n)
	if outbound {
		t.Actors = 1
	}
	f.Raw = t.Behavior == Fast && (outbound || g.chance(50))
	return t, -1
}

// detail fills in what a behavior needs.
func (g *generator) detail(t *Target, f *Flow, n int) {
	switch t.Behavior {
	case Slow:
		if f.Flood {
			t.Rate = max(g.magnitude(g.MaxMemory()/400, g.MaxMemory()/8), f.Size)
		}
	case Stuck, Waits:
		if f.Op != Stream && g.chance(75) {
			t.Actors, f.Actor = g.magnitude(16, 300), Spread
		}
	case Forwards, Calls:
		next := Target{Node: g.addNode(Node{Delay: pick(g, ms/10, ms), Rate: fastLink, Fate: Stays}), Behavior: Fast, Actors: 1}
		if f.Flood && g.chance(50) {
			next.Behavior, next.Rate = Slow, max(g.magnitude(g.MaxMemory()/100, g.MaxMemory()/8), f.Size*4)
		}
		if t.Next = g.addTarget(next); t.Behavior == Calls {
			t.Actors = n
		}
	default:
	}
	if t.Behavior == Waits {
		store := g.addTarget(Target{Node: g.addNode(Node{Delay: ms, Rate: fastLink, Fate: Stays}), Behavior: Fast, Actors: 1})
		g.later[len(g.Targets)] = Flow{To: store, Op: Request, Size: 16, Reply: g.magnitude(g.MaxMessage()/32, g.MaxMessage()/2),
			Start: g.moment(5000*ms, 8000*ms), Rounds: 1, Burst: 1}
	}
}

// fit bounds a flood. Where its target keeps up, the link is the bottleneck, and is as fast as the budgets allow.
func (g *generator) fit(f *Flow, t *Target, peer *Node, n int) {
	bytes := min(g.byteBudget(), messageBudget*f.Size) / n
	switch t.Behavior {
	case Stuck, Routed, Waits:
		bytes = g.Window() * 5 / 4
	case Slow:
		bytes = g.Window() + int(float64(t.Rate)*Horizon.Seconds())/n
	default:
		peer.Rate = max(int(float64(bytes)/Horizon.Seconds()), 64*KiB)
		f.Size = min(f.Size, peer.Rate/8)
		bytes = int(float64(peer.Rate) * Horizon.Seconds())
	}
	f.Rounds = bytes/f.Size/f.Burst + 1
}

// fate decides what becomes of a group's peers, and whether their links are slow.
func (g *generator) fate(peer *Node, f *Flow, begin time.Duration, outbound bool) {
	switch roll := g.rng.IntN(100); {
	case roll < 12 || outbound && roll < 45:
		peer.Fate, peer.At = pick(g, Crashes, Crashes, Crashes, Freezes, Freezes, Pauses), begin+g.moment(0, 2000*ms)
		if outbound && g.chance(50) {
			peer.At = begin - 100*ms
		}
	case outbound || f.Flood:
	case roll < 60 && (f.Op == Request || f.Op == Put):
		peer.Fate = Exits
	case roll < 35 && (f.Op == Post || f.Op == Send):
		peer.Fate = ShutsDown
	}
	if g.chance(12) {
		peer.Rate = min(peer.Rate, g.magnitude(32*KiB, 512*KiB))
	}
}
