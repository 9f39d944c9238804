package program

import "time"

// load has jobs send more to a slow or pausing actor than it has room for.
func (g *generator) load() {
	n := pick(g, 1, 1, 1, 2, 4)
	if g.Scale > 1 {
		n = pick(g, 1, 2, 4, 12)
	}
	f := g.bulk(g.windows(55, 75), 1500/n)
	if n == 1 && g.chance(6) { // rows
		f.Size = max(f.Bytes()/30000, 64)
		f.Burst = 30000
	}
	f.Start = g.moment(200*ms, 10*sec)
	job := g.link()
	if g.chance(50) {
		job = g.leaver(pick(g, Finishes, Finishes, Finishes, ShutsDown), f.Start+g.moment(0, 20*sec))
	}
	senders, receiver := g.peers(n, job), hub
	if n == 1 && job.Fate == Stays && g.chance(40) {
		senders, receiver = []int{hub}, senders[0]
	}
	f.To = g.addTarget(g.slow(receiver, f.Size))
	if receiver == hub {
		g.busy = append(g.busy, f.To)
	}
	g.addGroup(f, pick(g, 0, 5*sec, 30*sec), senders...)
	if job.Fate == Stays && g.chance(50) {
		g.flushes(f, senders)
	}
}

// flushes has the senders of a flow wait for its messages now and then.
func (g *generator) flushes(beside Flow, senders []int) {
	f := Flow{Op: pick(g, Flush, Flush, Fence), Size: 64, To: g.addTarget(fast(g.Targets[beside.To].Node)),
		Start: beside.Start + g.moment(0, 2*sec), Rounds: g.between(2, 6), Burst: 1, Gap: g.moment(200*ms, 10*sec)}
	g.addGroup(f, 0, senders...)
}

// burst has a job send more than a window to a fast actor, around an outage.
func (g *generator) burst() {
	f := g.bulk(g.windows(60, 130), 1000)
	f.Start = g.eventful()
	f.Raw = g.chance(30)
	if g.chance(50) {
		f.Rounds = min(f.Burst, 40)
		f.Burst /= f.Rounds
		f.Gap = g.moment(10*ms, 200*ms)
	}
	from, to := g.peer(), hub
	if g.chance(30) {
		from, to = to, from
	}
	f.To = g.addTarget(fast(to))
	g.addGroup(f, 0, from)
	if g.chance(30) {
		g.flushes(f, []int{from})
	}
}

// job has short jobs send their results and shut down, around an outage or the end of their collector.
func (g *generator) job() {
	f := g.bulk(g.magnitude(2*KiB, g.Window()/8), 200)
	f.Start = g.eventful()
	collector := hub
	if g.chance(50) {
		collector = g.addNode(g.mortal(f.Start - sec))
	}
	f.To = g.addTarget(fast(collector))
	jobs := g.peers(pick(g, 1, 1, 3), g.leaver(Finishes, pick(g, 0, 0, f.Start+g.moment(0, 5*sec))))
	g.addGroup(f, pick(g, 0, 2*sec), jobs...)
	g.addGroup(Flow{Op: Post, Size: 64, To: g.addTarget(fast(hub)), Start: f.Start / 2, Rounds: 1, Burst: 1}, 0, jobs...)
}

// jam has stuck actors fill their share, a window or the hub's memory. Beside them go other messages, control messages and replies.
func (g *generator) jam() {
	n := 1
	if g.Scale > 1 || g.chance(8) {
		n = pick(g, 1, 3, 8)
	}
	t := g.stuck(hub, pick(g, 1, 1, 3, 40))
	f := g.bulk(g.windows(90, 115), 800/n)
	switch {
	case t.Actors == 1:
		f = g.bulk(g.windows(55, 70), 800/n)
	case g.chance(20):
		t.Behavior, t.Actors = Pooled, 1
	}
	f.To, f.Actor, f.Start = g.addTarget(t), Spread, g.moment(200*ms, 5*sec)
	if g.chance(20) {
		f.Op, f.Timeout = pick(g, Try, Async), 0
		f.Rounds, f.Burst, f.Gap, f.Overlaps = 8, f.Burst/8+1, 300*ms, true
	}
	flooder := g.link()
	if g.chance(35) {
		flooder = g.leaver(pick(g, Finishes, ShutsDown, Crashes), f.Start+g.moment(sec, 20*sec))
	}
	senders := g.peers(n, flooder)
	g.addGroup(f, pick(g, 0, 10*sec), senders...)
	if flooder.Fate != Stays {
		return
	}
	control := fast(hub)
	control.Control = true
	for _, beside := range []Target{fast(hub), control} {
		g.addGroup(g.trickle(Post, g.addTarget(beside)), 0, senders[0])
	}
	asks := g.trickle(pick(g, Future, Ask), g.addTarget(fast(senders[0])))
	asks.Rounds, asks.Gap, asks.Reply = 4, 12*sec, g.magnitude(KiB, g.MaxMessage()/8)
	g.addGroup(asks, 0, hub)
	if g.chance(40) {
		g.flushes(f, senders[:1])
	}
}

// trickle returns a flow of small messages that lasts for most of the program.
func (g *generator) trickle(op Op, to int) Flow {
	f := Flow{Op: op, To: to, Size: g.magnitude(16, 2*KiB), Reply: 16, Start: g.moment(200*ms, 10*sec), Rounds: g.between(8, 25), Burst: 1,
		Connected: g.chance(50)}
	f.Gap = (g.Horizon * 3 / 4 / time.Duration(f.Rounds)).Round(ms)
	return f
}

// relay has a gateway pass the hub's messages to a slow or pausing collector. Most gateways shut down meanwhile.
func (g *generator) relay() {
	f := g.bulk(g.windows(55, 130), 600)
	f.Start, f.Hops = g.moment(200*ms, 3*sec), 1
	collector := g.addTarget(g.slow(g.peer(), f.Size))
	gateway := g.link()
	if g.chance(70) {
		gateway = g.leaver(ShutsDown, f.Start+g.moment(sec, 15*sec))
	}
	f.To = g.addTarget(Target{Node: g.addNode(gateway), Behavior: Forwards, Actors: 1, Next: collector})
	g.addGroup(f, 0, hub)
}

// ring has two actors pass each other more than they have room for, so that each waits for the other.
func (g *generator) ring() {
	f := g.bulk(g.windows(55, 70), 200)
	f.Start, f.Hops = g.moment(200*ms, 10*sec), 2
	nodes, first := []int{hub, g.peer()}, len(g.Targets)
	for i, node := range nodes {
		g.addTarget(Target{Node: node, Behavior: Forwards, Actors: 1, Delay: g.moment(ms, 20*ms), Next: first + 1 - i})
	}
	for i, node := range nodes {
		f.To = first + 1 - i
		g.addGroup(f, 0, node)
	}
}

// watchers has actors watch workers that respond once and stop.
func (g *generator) watchers() {
	f := Flow{Op: Watch, Size: 64, Start: g.eventful(), Rounds: g.between(1, 3), Burst: pick(g, 1, 4, 20), Gap: g.moment(0, 5*sec),
		Connected: g.chance(50)}
	f.Reply = pick(g, g.magnitude(16, 64*KiB), g.magnitude(64*KiB, g.MaxMessage()/8), g.MaxMessage()/16)
	f.Rounds = min(f.Rounds, g.Window()/f.Reply/f.Burst+1)
	from, to := hub, g.peer()
	if g.chance(50) {
		from, to = to, from
	}
	f.To = g.addTarget(fast(to))
	g.addGroup(f, 0, from)
}

// service has a server restart while the hub calls it: directly, through a gateway, or through a dispatcher with a backlog.
func (g *generator) service() {
	server := g.leaver(ShutsDown, g.moment(3*sec, 40*sec))
	server.Rate, server.Down = fastLink, g.moment(100*ms, 5*sec)
	if server.Limit != 0 {
		server.Limit += 20 * sec
	}
	f := Flow{Op: pick(g, Ask, Future), Size: g.magnitude(16, 2*KiB), Reply: 16, Start: server.At - 2*sec, Burst: 1,
		Gap: g.moment(40*ms, 150*ms), Timeout: time.Minute, Overlaps: true, Connected: true}
	f.Rounds = int(8 * sec / f.Gap)
	t := fast(g.addNode(server))
	t.Delay = g.moment(0, f.Gap*3/4)
	if g.chance(30) {
		t.Behavior, t.Delay = Defers, g.moment(100*ms, 1500*ms)
	}
	switch g.between(1, 3) {
	case 1:
		f.Hops = 1
		t = Target{Node: g.addNode(Node{Delay: server.Delay, Rate: fastLink}), Behavior: Forwards, Actors: 1, Next: g.addTarget(t)}
	case 2:
		f.Start, f.Rounds, f.Burst = server.At-500*ms, 1, g.between(10, 60)
		t.Behavior, t.Delay = Consumes, g.moment(2*sec, 9*sec)/time.Duration(f.Burst)
		t = Target{Node: t.Node, Behavior: Forwards, Actors: 1, Next: g.addTarget(t)}
	}
	f.To = g.addTarget(t)
	g.addGroup(f, 0, hub)
}

// publisher has the hub send to subscribers, some of which end.
func (g *generator) publisher() {
	n := g.between(2, 8)
	f := g.bulk(g.magnitude(g.Window()/100, g.Window())/n, 100)
	f.Start = g.moment(200*ms, 10*sec)
	f.Rounds, f.Burst, f.Gap = f.Burst, 1, (40 * sec / time.Duration(f.Burst)).Round(ms)
	for range n {
		subscriber := g.link()
		if g.chance(40) {
			subscriber = g.mortal(f.Start + g.moment(0, 20*sec))
		}
		f.To = g.addTarget(fast(g.addNode(subscriber)))
		g.addGroup(f, 0, hub)
	}
}

// callers has actors with a backlog ask a store for each message, and wait for its reply.
func (g *generator) callers() {
	n := pick(g, 1, 2)
	if g.Scale > 1 {
		n = pick(g, 2, 10)
	}
	f := g.bulk(g.windows(40, 100), 200/n)
	f.Start, f.Actor, f.Reply = g.moment(200*ms, 10*sec), Spread, g.magnitude(16, f.Size)
	store := fast(g.peer())
	store.Delay = g.moment(0, 200*ms)
	f.To = g.addTarget(Target{Node: hub, Behavior: Calls, Actors: pick(g, 1, 4, 30), Next: g.addTarget(store)})
	g.addGroup(f, 0, g.peers(n, g.link())...)
}

// clients adds peers with little to send, by any operation.
func (g *generator) clients() {
	n := pick(g, 1, 1, 1, 2, 4, g.between(5, 24))
	f := g.trickle(pick(g, Post, Post, Send, Try, Future, Ask, Async, Stream, Put), 0)
	if n > 4 || g.chance(30) {
		f.Rounds, f.Size = g.between(1, 3), g.magnitude(16, g.MaxMessage()/4/n)
	}
	if f.Op.Calls() && g.chance(30) {
		f.Timeout = g.moment(sec, 20*sec)
	}
	if len(g.busy) > 0 && f.Op != Stream && f.Op != Put && g.chance(50) {
		f.To = pick(g, g.busy...)
		f.Size = min(f.Size, 2*KiB)
	} else {
		t := fast(hub)
		t.Actors, t.Delay = n, pick(g, 0, g.moment(0, 200*ms))
		if f.Op == Stream {
			t.Actors = 1
		}
		f.To = g.addTarget(t)
	}
	client := g.link()
	if f.Op != Stream && g.chance(30) {
		client = g.leaver(Finishes, 0)
	}
	g.addGroup(f, pick(g, 0, 3*sec, 30*sec), g.peers(n, client)...)
}

// race adds groups that are limited only by their links, their round trips or their actors.
func (g *generator) race() {
	for range g.between(1, 2) {
		n := pick(g, 1, 2, 6)
		f := g.bulk(g.windows(60, 110)/min(n, 4), 1000/n)
		f.Op, f.Timeout, f.Start = pick(g, Post, Post, Send, Future, Stream, Put), 0, sec
		if f.Op == Future || f.Op == Put {
			f.Rounds, f.Burst = f.Burst/8+1, 8
		}
		peer := g.link()
		peer.Rate = max(g.magnitude(f.Bytes()/20, f.Bytes()), 256*KiB)
		t := fast(hub)
		if f.Op != Put && f.Op != Stream && g.chance(40) {
			t.Actors, t.Rate = pick(g, 1, n), g.magnitude(f.Bytes()/10, f.Bytes())
		}
		f.To = g.addTarget(t)
		g.addGroup(f, 0, g.peers(n, peer)...)
	}
}
