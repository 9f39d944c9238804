package program

import (
	"math/rand/v2"
	"slices"
	"time"
)

// addLives gives the peers of a program their ends, and adds servers that restart. It has random numbers of its own, so that a seed keeps
// its traffic when this file changes.
func (g *generator) addLives() {
	g.rng = rand.New(rand.NewPCG(g.Seed, 2))
	seen := make(map[int]bool)
	for group := range g.groups {
		first := slices.IndexFunc(g.Flows, func(f Flow) bool { return f.Group == group })
		last := first
		for last < len(g.Flows) && g.Flows[last].Group == group {
			last++
		}
		flows := g.Flows[first:last]
		if flows[0].Op == Request && !flows[0].Flood && flows[0].From != 0 && g.chance(25) {
			for i := range flows {
				flows[i].Op = Spawned
			}
		}
		if peer := max(flows[0].From, g.Targets[flows[0].To].Node); !seen[peer] {
			seen[peer] = true
			g.life(flows)
		}
	}
	for range pick(g, 0, 0, 1, 1, 2) {
		g.service()
	}
	if g.chance(20) && len(g.Nodes) < 100 {
		g.jobs()
	}
	if g.chance(10) && g.Scale > 1 {
		g.relay()
	}
}

// relay adds a gateway that shuts down while the collector behind it stalls.
func (g *generator) relay() {
	collector := Node{Delay: pick(g, ms/10, ms, 10*ms), Rate: fastLink, Fate: Stays}
	gateway := Node{Delay: collector.Delay, Rate: fastLink, Fate: ShutsDown, At: 8 * time.Second, Limit: 30 * time.Second}
	next := g.addTarget(Target{Node: g.addNode(collector), Behavior: Stalls, Actors: 1, Delay: g.moment(9*time.Second, 25*time.Second)})
	f := Flow{Group: g.groups, Op: Send, Rounds: 1, Size: g.magnitude(g.Window()/256, g.Window()/32), Start: 500 * ms, Connected: true}
	f.To = g.addTarget(Target{Node: g.addNode(gateway), Behavior: Forwards, Actors: 1, Next: next})
	f.Burst = g.between(g.Window()/4, g.Window()*3/2) / f.Size
	g.Flows = append(g.Flows, f)
	g.groups++
}

// jobs adds peers that send their records to a slow collector, and shut down.
func (g *generator) jobs() {
	n := g.between(4, 12)
	job := Node{Delay: pick(g, ms/10, ms, 10*ms), Rate: fastLink, Fate: ShutsDown, Limit: g.moment(5*time.Second, 15*time.Second)}
	f := Flow{Group: g.groups, Op: pick(g, Post, Post, Send), Flood: true, Burst: 1, Size: g.magnitude(g.Window()/256, g.Window()/32),
		Start: g.moment(1000*ms, 3000*ms), Connected: g.chance(50)}
	f.Rounds = g.between(g.Window()/4, g.Window()) / f.Size
	f.To = g.addTarget(Target{Behavior: Slow, Actors: 1, Rate: g.magnitude(g.MaxMemory()/100, g.MaxMemory()/25)})
	for range n {
		f.From = g.addNode(job)
		g.Flows = append(g.Flows, f)
	}
	g.groups++
}

// life decides how a group's peers end, and whether they flush or fence beside their messages.
func (g *generator) life(flows []Flow) {
	f, peer := flows[0], *g.Peer(&flows[0])
	peer.Limit = g.moment(5*time.Second, 30*time.Second).Round(time.Second)
	// No release can send faster than the link, so the limit leaves time for what may be in flight.
	needs := 2*Transfer(min(f.Bytes(), g.Window()), float64(peer.Rate)) + 2*time.Second
	switch {
	case peer.Dies() && g.chance(70): // in the middle of its work, rather than before it
		peer.At = flows[len(flows)-1].Start + g.moment(1100*ms, 3000*ms)
	case peer.Fate == ShutsDown:
		peer.Limit = max(peer.Limit, Patience)
	case peer.Fate == Stays && f.From != 0 && f.Op != Stream && needs <= 30*time.Second && (g.chance(20) || f.Flood && g.chance(50)):
		peer.Fate, peer.Limit = ShutsDown, max(peer.Limit, needs.Round(time.Second))
	}
	for i := range flows {
		n := g.Peer(&flows[i])
		n.Fate, n.At, n.Limit = peer.Fate, peer.At, peer.Limit
	}
	if f.From == 0 || f.Op.Awaits() || f.Op == Stream || peer.Fails() || len(flows) > 12 || g.chance(50) {
		return
	}
	ordered := Flow{Group: g.groups, To: g.addTarget(Target{Behavior: Fast, Actors: 1}), Op: pick(g, Flush, Fence), Size: 64, Burst: 1,
		Start: f.Start + g.moment(0, 2000*ms), Rounds: g.between(3, 6), Gap: g.moment(500*ms, 1000*ms)}
	for _, beside := range flows {
		ordered.From = beside.From
		g.Flows = append(g.Flows, ordered)
	}
	g.groups++
}

// service adds a server that restarts while the hub calls it: directly, through a gateway, or through a dispatcher with a backlog.
func (g *generator) service() {
	server := Node{Delay: pick(g, ms/10, ms, 10*ms, 50*ms), Rate: fastLink, Fate: Restarts, At: g.moment(2500*ms, 4000*ms),
		Limit: g.moment(5*time.Second, 30*time.Second), Down: g.moment(100*ms, 1500*ms), Polled: g.chance(50), Old: g.chance(50)}
	f := Flow{Group: g.groups, Op: pick(g, Call, Future), Size: g.magnitude(16, 2*KiB), Reply: 16, Start: time.Second, Burst: 1,
		Gap: g.moment(40*ms, 150*ms), Connected: true}
	f.Rounds = int(8 * time.Second / f.Gap)
	t := Target{Node: len(g.Nodes), Behavior: pick(g, Fast, Slow, Defers), Actors: 1}
	g.Nodes = append(g.Nodes, server)
	switch t.Behavior {
	case Slow:
		t.Delay = g.moment(10*ms, f.Gap*3/4)
	case Defers:
		t.Delay = g.moment(100*ms, 1500*ms)
	default:
	}
	switch g.between(1, 3) {
	case 1:
		gateway := Node{Delay: server.Delay, Rate: fastLink, Fate: Stays, Old: server.Old}
		if g.chance(30) {
			gateway, g.Nodes[t.Node] = server, gateway
		}
		t = Target{Node: len(g.Nodes), Behavior: Forwards, Actors: 1, Next: g.addTarget(t)}
		g.Nodes = append(g.Nodes, gateway)
	case 2:
		work := g.moment(2*time.Second, 9*time.Second)
		f.Start, f.Rounds, f.Burst = server.At-500*ms, 1, g.between(10, 60)
		t.Behavior, t.Delay = Slow, work/time.Duration(f.Burst)
		g.Nodes[t.Node].Limit = max(server.Limit, 2*work)
		t = Target{Node: t.Node, Behavior: Forwards, Actors: 1, Next: g.addTarget(t)}
	}
	f.To = g.addTarget(t)
	g.Flows = append(g.Flows, f)
	g.groups++
}
