package program

import (
	"slices"
	"time"
)

const (
	troubleAt   = 10 * sec
	cellHorizon = 150 * sec
	// burstAt is when bulk work starts, so that most of it is still to do at troubleAt.
	burstAt = troubleAt - 100*ms
	// replacedAfter is longer than OutageLimit, and out of step with the attempts to connect.
	replacedAfter = 45*sec + 370*ms

	// RoundGap is the pause between two rounds of the shape Rounds.
	RoundGap = 10 * sec

	// Over a slow link, bulk work is smallCount messages of smallSize. That is more than half a window, and takes over a minute.
	smallSize, smallCount = 8 * KiB, 6000
	slowLinkRate          = 256 * KiB
)

// Program returns the cell's program, which has the default settings.
func (c Cell) Program() *Program {
	p := &Program{Cell: &c, Scale: 1, Rails: 2, Horizon: cellHorizon}
	for range cellNodes {
		p.addCellNode()
	}
	if c.End != RunsOn {
		hub := &p.Nodes[Hub]
		hub.Fate, hub.At, hub.Down = ShutsDown, c.endAt(), 2*sec
	}
	c.addVisitors(p)
	visits := len(p.Flows)
	c.addShape(p)
	if c.Documents {
		c.useDocuments(p.Flows[visits:])
		c.addWorkers(p)
	}
	for _, node := range c.TroubledNodes() {
		c.addTrouble(p, node)
	}
	return p
}

// endAt returns when the hub shuts down, if it does.
func (c Cell) endAt() time.Duration {
	if c.End == RestartsLate {
		return troubleAt + 66*sec
	}
	return troubleAt + 7*sec
}

func (p *Program) addCellNode() (index int) {
	p.Nodes = append(p.Nodes, Node{Delay: 500 * time.Microsecond, Rate: 125e6})
	return len(p.Nodes) - 1
}

func (p *Program) addTarget(t Target) (index int) {
	t.Actors = 1
	p.Targets = append(p.Targets, t)
	return len(p.Targets) - 1
}

func (p *Program) addConsumer(node int) (index int) {
	return p.addTarget(Target{Node: node, Behavior: Consumes, Delay: 5 * ms})
}

func (p *Program) addFlow(f Flow) {
	f.Group, f.Rounds, f.Burst = len(p.Flows), max(f.Rounds, 1), max(f.Burst, 1)
	p.Flows = append(p.Flows, f)
}

// addVisitors adds the nodes that observe the hub.
func (c Cell) addVisitors(p *Program) {
	at := c.endAt()
	desk := p.addTarget(Target{Node: Hub, Behavior: Consumes})
	visit := func(from int, start time.Duration, seconds int) {
		rare := (seconds + 4) / 5
		p.addFlow(Flow{From: from, To: desk, Op: Ask, Size: 64, Reply: 64, Start: start, Gap: sec, Rounds: seconds})
		p.addFlow(Flow{From: from, To: desk, Op: Post, Size: 100, Start: start + 20*ms, Gap: sec, Rounds: seconds})
		p.addFlow(Flow{From: from, To: desk, Op: Put, Size: 4 * KiB, Start: start + 40*ms, Gap: 5 * sec, Rounds: rare})
		p.addFlow(Flow{From: from, To: desk, Op: Stream, Redials: true, Receipt: true, Size: 100, Start: start + 60*ms,
			Gap: 5 * sec, Rounds: rare})
	}

	const leavesAt = cellHorizon - 15*sec
	bystander := &p.Nodes[Bystander]
	bystander.Watches, bystander.Rate, bystander.Fate, bystander.At = true, 10e6, ShutsDown, leavesAt
	visit(Bystander, 300*ms, 135)
	for _, start := range []time.Duration{at - 25*ms, at + 10*ms} { // one is arriving when Shutdown begins, and one comes too late
		p.addFlow(Flow{From: Bystander, To: desk, Op: Put, Size: MiB, Start: start})
	}
	for _, op := range []Op{Ask, Post, Put, Stream} { // some are in flight at each step of its own Shutdown
		p.addFlow(Flow{From: Bystander, To: desk, Op: op, Redials: op == Stream, Size: 64, Reply: 64, Start: leavesAt - ms,
			Gap: 700 * time.Microsecond, Rounds: 20, Overlaps: true})
	}
	if c.Blip {
		p.Outages = append(p.Outages, Outage{Nodes: []int{Bystander}, Rail: AllRails, From: at - 2*sec + 500*ms, For: 3 * sec})
	}

	for i, after := range []time.Duration{500 * ms, 4500 * ms, 8500 * ms} {
		node := Newcomer + i
		p.Nodes[node].Fate = Finishes
		visit(node, at+after, 2)
		p.addFlow(Flow{From: node, To: desk, Op: Flush, Size: 64, Start: at + after + 1100*ms}) // as the manual advises before Shutdown
	}
}

// bulk returns the size and the number of the messages of the bulk work, given those for a fast link.
func (c Cell) bulk(size, count int) (int, int) {
	if c.Trouble == SlowLink {
		return c.small()
	}
	return size, count
}

// small returns the size and the number of the messages for a slow link.
func (c Cell) small() (size, count int) {
	if c.Documents {
		return shortDocument, smallCount * smallSize / shortDocument
	}
	return smallSize, smallCount
}

// steady returns a flow with the same gap, whose rounds are small messages if the link is slow. They are then somewhat more than it takes.
func (c Cell) steady(f Flow) Flow {
	if c.Trouble == SlowLink {
		size, count := c.small()
		f.Size, f.Burst = size, int(f.Gap.Seconds()*3*slowLinkRate)/size
		f.Rounds = count / f.Burst
	}
	return f
}

func (c Cell) addShape(p *Program) {
	switch c.Shape {
	case Server:
		server := p.addConsumer(Hub)
		size, count := c.bulk(MiB, 240)
		p.addFlow(Flow{From: Troubled, To: server, Op: Future, Size: 64, Reply: size, Start: burstAt, Burst: count})
		p.addFlow(Flow{From: Neighbor, To: server, Op: Ask, Size: 64, Reply: KiB, Start: sec / 2, Gap: sec, Rounds: 120})
	case LongPoll:
		changes := p.addTarget(Target{Node: Hub, Behavior: Defers, Delay: 45 * sec})
		p.addFlow(Flow{From: Troubled, To: changes, Op: Ask, Size: 64, Reply: KiB, Start: sec / 2, Rounds: 2})
		p.addFlow(Flow{From: Neighbor, To: p.addConsumer(Hub), Op: Ask, Size: 64, Reply: KiB, Start: sec / 2, Gap: sec, Rounds: 120})
	case Publisher:
		p.addFlow(c.steady(Flow{To: p.addConsumer(Troubled), Also: []int{p.addConsumer(Neighbor)}, Op: Post, Size: MiB, Start: 5 * sec,
			Gap: 400 * ms, Rounds: 240}))
	case Rounds:
		c.addRounds(p)
	case Job:
		c.addJob(p)
	case Pipeline:
		relay := p.addTarget(Target{Node: Hub, Behavior: Forwards, Next: p.addConsumer(Troubled)})
		size, count := c.bulk(MiB, 200)
		p.addFlow(Flow{From: Neighbor, To: relay, Op: Post, Size: size, Start: burstAt, Burst: count, Hops: 1})
	case Splitter:
		c.addSplitter(p)
	case Master:
		worker := p.addConsumer(Troubled)
		size, count := c.bulk(MiB, 180)
		master := p.addTarget(Target{Node: Hub, Behavior: Splits, Next: worker, Parts: count, PartSize: size})
		p.Targets[worker].Behavior, p.Targets[worker].Next = Forwards, master
		p.addFlow(Flow{From: Neighbor, To: master, Op: Post, Size: 64, Start: burstAt, Hops: 2})
	case Streamer:
		f := Flow{Op: Stream, Size: 512 * KiB, Start: sec / 4, Gap: sec / 2, Rounds: 200}
		f.To = p.addConsumer(Troubled)
		p.addFlow(c.steady(f))
		f.To = p.addConsumer(Neighbor)
		p.addFlow(f)
	case Region:
		c.addOneSided(p, Flow{To: p.addConsumer(Hub), Op: Get})
	case Upload:
		c.addUploads(p)
	case Import:
		c.addImport(p)
	case Failover:
		c.addFailover(p)
	case Dispatcher:
		c.addDispatcher(p)
	case ShortJobs:
		c.addShortJobs(p)
	case Archive:
		c.addArchive(p)
	}
}

// addRounds adds a publisher whose bursts are over half a window, so that each troubled subscriber can hold it up.
func (c Cell) addRounds(p *Program) {
	var subscribers []int
	for _, node := range []int{Neighbor, Troubled, p.addCellNode(), p.addCellNode()} {
		subscribers = append(subscribers, p.addConsumer(node))
	}
	f := Flow{To: subscribers[0], Also: subscribers[1:], InBursts: true, Op: Post, Size: 100, Start: troubleAt - sec}
	p.addFlow(f) // it opens the sessions
	f.Start, f.Gap, f.Rounds = troubleAt+sec, RoundGap, 3
	f.Size, f.Burst = c.bulk(4*MiB, 12)
	if c.Trouble == SlowLink { // one round takes most of the run
		f.Rounds = 1
	}
	p.addFlow(f)
}

func (c Cell) addJob(p *Program) {
	collector := p.addConsumer(Troubled)
	size, count := c.bulk(MiB, 240)
	if c.Trouble == Replaced { // all of it ends with the old session, so that the backlog fills only once the new process is up
		count = 36
	}
	p.addFlow(Flow{To: collector, Op: Post, Size: size, Start: burstAt, Burst: count})
	p.addFlow(Flow{To: p.addConsumer(Troubled), Op: Post, Size: 100, Start: sec / 2, Gap: sec, Rounds: 120}) // reports
	switch c.Trouble {
	case SlowLink: // the flush then makes progress for longer than twice OutageLimit, while a visitor has more to send than its node keeps
		p.addFlow(Flow{From: Follower, To: p.addConsumer(Hub), Op: Post, Size: MiB, Start: c.endAt() + 5*sec, Gap: sec, Rounds: 60})
		p.addFlow(Flow{To: p.addConsumer(Troubled), Op: Post, Size: 36 * MiB, Start: c.endAt() - sec})
	case Replaced: // the new process gets a copy at once
		p.addFlow(Flow{To: collector, Op: Post, Size: MiB, Start: troubleAt + replacedAfter + 10*ms, Burst: 120})
	default:
	}
}

func (c Cell) addSplitter(p *Program) {
	size, count := c.bulk(256*KiB, 32)
	parser := p.addTarget(Target{Node: Hub, Behavior: Splits, Next: p.addConsumer(Troubled), Parts: count, PartSize: size})
	archives := Flow{From: Neighbor, To: parser, Op: Post, Size: 8 * MiB, Start: burstAt, Burst: 24, Hops: 1}
	if c.Trouble == SlowLink { // one archive has all the rows, and the others wait behind it
		p.addFlow(Flow{From: Neighbor, To: parser, Op: Post, Size: 8 * MiB, Start: burstAt - 100*ms, Hops: 1})
		archives.Burst, archives.Hops = 11, 0
	}
	p.addFlow(archives)
}

// addOneSided adds two flows like f: the troubled node's bulk work, and the neighbor's steady one.
func (c Cell) addOneSided(p *Program, f Flow) {
	bulk := f
	bulk.From, bulk.Size, bulk.Start, bulk.Gap, bulk.Rounds = Troubled, 48*MiB, burstAt, 10*sec, 5
	if c.Trouble == SlowLink { // the puts of a burst overwrite each other, so none is read
		bulk.Size, bulk.Gap, bulk.Burst, bulk.Announce = smallSize, sec, smallCount/10, Unannounced
	}
	p.addFlow(bulk)
	f.From, f.Size, f.Start, f.Gap, f.Rounds = Neighbor, 256*KiB, sec/2, sec, 120
	p.addFlow(f)
}

// addUploads adds a store that passes each upload on to an archive. When the hub's Shutdown begins, a large upload of each kind is
// arriving, and small ones are at each of their steps.
func (c Cell) addUploads(p *Program) {
	archive := p.addTarget(Target{Node: p.addCellNode(), Behavior: Consumes})
	store := p.addTarget(Target{Node: Hub, Behavior: Stores, Delay: 200 * time.Microsecond, Next: archive})
	c.addOneSided(p, Flow{To: store, Op: Put, Announce: ByNotification})
	writer := p.addCellNode()
	for _, how := range []Announcement{ByNotification, ByMessage, ByCall} {
		p.addFlow(Flow{From: writer, To: store, Op: Put, Announce: how, Size: 8 * MiB, Start: c.endAt() - 5*ms, Connected: true})
		for start := -2 * ms; start < 2*ms; start += 700 * time.Microsecond {
			p.addFlow(Flow{From: Neighbor, To: store, Op: Put, Announce: how, Size: 4 * KiB, Start: c.endAt() + start})
		}
	}
}

func (c Cell) addTrouble(p *Program, node int) {
	n := &p.Nodes[node]
	target := slices.IndexFunc(p.Targets, func(t Target) bool { return t.Node == node })
	switch c.Trouble {
	case Healthy:
	case Slow:
		if c.troubledIsClient() {
			n.Rate = 2 * MiB
		} else {
			p.Targets[target].Delay = 1200 * ms
		}
	case SlowLink:
		n.Rate = slowLinkRate
	case Hung:
		p.Targets[target].Pauses = []Pause{{troubleAt, cellHorizon}}
	case CutOff:
		p.Outages = append(p.Outages, Outage{Nodes: []int{node}, Rail: AllRails, From: troubleAt, For: 10 * sec})
	case Silent:
		n.Fate, n.At = Freezes, troubleAt
	case Replaced:
		n.Fate, n.At, n.Down = Freezes, troubleAt, replacedAfter
	case Killed:
		n.Fate, n.At = Crashes, troubleAt
	case Stopped:
		n.Fate, n.At = ShutsDown, c.stopAt(node)
	case Restarted:
		n.Fate, n.At, n.Down = ShutsDown, troubleAt, 20*sec
	case Revived:
		n.Fate, n.At, n.Down = Crashes, troubleAt, 20*sec
	case Late:
		n.Fate, n.Down = Crashes, 20*sec
	case Absent:
		n.Fate = Crashes
	}
}
