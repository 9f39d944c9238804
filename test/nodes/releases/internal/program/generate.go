package program

import (
	"math"
	"math/rand/v2"
	"time"
)

const (
	ms       = time.Millisecond
	sec      = time.Second
	hub      = 0
	fastLink = 125e6
	// Scenarios are added until a program sends about that many bytes or messages, which bounds the CPU time of a run.
	byteBudget    = 128 * MiB
	messageBudget = 4000
	// longestWait is the longest outage or pause that everything has to survive. The limit of 30 s also covers noticing their ends.
	longestWait = 27 * sec
)

// generator draws a program from scenarios that share the hub, and sometimes peers and targets.
type generator struct {
	*Program
	rng    *rand.Rand
	groups int
	// steady lists the peers that never end, and busy the slow targets at the hub. Later scenarios may use both.
	steady, busy []int
}

// Generate returns the program of a seed. Three in ten have nodes of an earlier release, and one in ten is timed.
func Generate(seed uint64) *Program {
	g := &generator{Program: &Program{Seed: seed, Nodes: []Node{{Rate: fastLink}}}, rng: rand.New(rand.NewPCG(seed, 3))}
	g.Scale = pick(g, 1, 1, 1, 1, 1, 1, 16, 32)
	g.Rails = pick(g, 1, 2, 2, 3)
	g.Horizon = g.moment(90*sec, 180*sec).Round(sec)
	if g.chance(10) {
		g.Timed = true
		g.race()
		return g.Program
	}
	if g.chance(10) {
		g.SendWait = pick(g, 100*ms, sec, 5*sec, 20*sec)
	}
	g.addOutages()
	for range g.between(1, 4) {
		if g.affordable() {
			pick(g, g.load, g.load, g.load, g.burst, g.burst, g.job, g.job, g.job, g.jam, g.jam, g.relay, g.relay, g.ring,
				g.watchers, g.service, g.publisher, g.callers)()
		}
	}
	for range g.between(0, 2) {
		g.clients()
	}
	if g.chance(33) {
		g.mix()
	}
	return g.Program
}

func (g *generator) affordable() bool {
	bytes, messages := 0, 0
	for _, f := range g.Flows {
		count := f.Rounds * f.Burst * (1 + f.Hops)
		bytes += count * (f.Size + f.Reply)
		messages += count
	}
	return bytes < byteBudget && messages < messageBudget
}

// mix gives some nodes the earlier release, but not all.
func (g *generator) mix() {
	for i := range g.Nodes {
		g.Nodes[i].Old = g.chance(40)
	}
	g.Nodes[len(g.Nodes)-1].Old = !g.Nodes[hub].Old
}

// addOutages draws outages that are far enough apart for the rails to return in between. Peers join them when they are added.
func (g *generator) addOutages() {
	from := g.moment(500*ms, 20*sec)
	for range pick(g, 0, 1, 1, 2, 3) {
		o := Outage{Rail: AllRails, From: from, For: g.moment(500*ms, longestWait), Rejects: g.chance(20)}
		if g.Rails > 1 && g.chance(30) {
			o.Rail = g.rng.IntN(g.Rails)
		}
		if g.chance(40) {
			o.Nodes = []int{hub}
		}
		if o.From+o.For < g.Horizon {
			g.Outages = append(g.Outages, o)
		}
		from += o.For + g.moment(8*sec, 40*sec)
	}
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

// eventful returns a moment around the start of an outage, if there is one.
func (g *generator) eventful() time.Duration {
	if len(g.Outages) == 0 || g.chance(20) {
		return g.moment(200*ms, 20*sec)
	}
	o := pick(g, g.Outages...)
	return max(o.From+pick(g, g.moment(-sec, 0), g.moment(-50*ms, 50*ms), g.moment(0, o.For)), ms)
}

// link returns a node that stays.
func (g *generator) link() Node {
	n := Node{Delay: pick(g, ms/10, ms/10, ms, 10*ms, 50*ms), Rate: fastLink}
	if g.chance(12) {
		n.Rate = max(g.magnitude(g.Window()/40, g.Window()/2), 256*KiB)
	}
	return n
}

// leaver returns a node that shuts down. Half of them give that no deadline.
func (g *generator) leaver(fate Fate, at time.Duration) Node {
	n := g.link()
	n.Fate, n.At = fate, at
	if g.chance(50) {
		n.Limit = g.moment(2*sec, 90*sec).Round(sec)
	}
	return n
}

// mortal returns a node that ends at about that time, and may come back.
func (g *generator) mortal(at time.Duration) Node {
	n := g.leaver(pick(g, ShutsDown, Crashes, Crashes, Freezes), max(at+g.moment(-2*sec, 2*sec), ms))
	if n.Fate != ShutsDown {
		n.Limit = 0
	}
	if n.Fate != Freezes && g.chance(60) {
		n.Down = g.moment(100*ms, 15*sec)
	}
	return n
}

func (g *generator) addNode(n Node) int {
	index := len(g.Nodes)
	g.Nodes = append(g.Nodes, n)
	for i := range g.Outages {
		o := &g.Outages[i]
		if (len(o.Nodes) == 0 || o.Nodes[0] != hub) && g.chance(60) {
			o.Nodes = append(o.Nodes, index)
		}
	}
	if n.Fate == Stays {
		g.steady = append(g.steady, index)
	}
	return index
}

// peers returns n nodes like that one. A single one that stays may be a peer of an earlier scenario, whose session is then shared.
func (g *generator) peers(n int, like Node) (nodes []int) {
	if n == 1 && like.Fate == Stays && len(g.steady) > 0 && g.chance(50) {
		return []int{pick(g, g.steady...)}
	}
	for range n {
		nodes = append(nodes, g.addNode(like))
	}
	return nodes
}

func (g *generator) peer() int { return g.peers(1, g.link())[0] }

func (g *generator) addTarget(t Target) int {
	g.Targets = append(g.Targets, t)
	return len(g.Targets) - 1
}

func fast(node int) Target { return Target{Node: node, Behavior: Consumes, Actors: 1} }

// slow returns an actor that takes up to 8 s for a message of that size, or pauses for less than 30 s, or both.
func (g *generator) slow(node, size int) Target {
	t := fast(node)
	if g.chance(75) {
		t.Rate = max(g.magnitude(g.Window()/20000, g.Window()/20), size/8, 1)
	}
	if t.Rate != 0 && g.chance(70) {
		return t
	}
	from := g.moment(0, 10*sec)
	for range g.between(1, 3) {
		pause := Pause{From: from, For: g.moment(2*sec, longestWait-t.Service(size))}
		t.Pauses = append(t.Pauses, pause)
		from += pause.For + t.Service(size) + g.moment(100*ms, 20*sec)
	}
	return t
}

// stuck returns actors that process nothing for well over 30 s.
func (g *generator) stuck(node, actors int) Target {
	t := fast(node)
	t.Actors = actors
	t.Pauses = []Pause{{For: pick(g, g.Horizon, g.moment(45*sec, g.Horizon))}}
	return t
}

// bulk returns a flow that sends so many bytes without a pause, in at most so many messages.
func (g *generator) bulk(bytes, messages int) Flow {
	size := g.magnitude(max(bytes/messages, 64), min(bytes/8, g.Window()/32))
	f := Flow{Op: pick(g, Post, Post, Post, Send), Size: size, Reply: 16, Rounds: 1, Burst: bytes/size + 1, Connected: g.chance(60)}
	if f.Op == Send && g.chance(25) {
		f.Timeout = g.moment(sec, 20*sec)
	}
	return f
}

// windows returns between low and high percent of a window.
func (g *generator) windows(low, high int) int { return g.Window() / 100 * g.between(low, high) }

// addGroup adds the flow once for each sender, with starts that are spread over span.
func (g *generator) addGroup(f Flow, span time.Duration, senders ...int) {
	f.Group = g.groups
	g.groups++
	begin := f.Start
	for i, from := range senders {
		f.From = from
		f.Start = begin + (span * time.Duration(i) / time.Duration(len(senders))).Round(ms)
		if f.Actor != Spread {
			f.Actor = i % g.Targets[f.To].Actors
		}
		g.Flows = append(g.Flows, f)
	}
}
