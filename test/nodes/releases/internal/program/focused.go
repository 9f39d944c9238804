package program

import (
	"slices"
	"time"
)

// The focused shapes each exercise one mechanism, so the table has them only with the troubles and ends that reach it.
const (
	Import     Shape = "import"     // the troubled node sends documents that take time to decode to a store, which the neighbor calls
	Failover   Shape = "failover"   // the hub writes to a service address, which passes to another host when the troubled node restarts
	Dispatcher Shape = "dispatcher" // the hub sends jobs to a worker that it has spawned on the troubled node
	ShortJobs  Shape = "short-jobs" // jobs start while the hub shuts down; each posts, flushes and exits
	Archive    Shape = "archive"    // the hub sends a large result to each of many readers, which leave before they have all of it
)

const (
	// jsonRate is how many bytes of JSON a core decodes in a second.
	jsonRate = 40e6
	// thinLinkRate keeps most of a burst at its sender until the receiver leaves.
	thinLinkRate = 12_500_000

	// The results for all readers are twice what a node may hold of outgoing messages. One reader leaves in each readerGap.
	readers, resultSize = 32, 32 * MiB
	readerGap           = 300 * ms
)

// focus lists the troubles and ends of a focused shape.
type focus struct {
	troubles []Trouble
	ends     []End
}

var focuses = map[Shape]focus{
	Import:     {[]Trouble{Healthy, Killed, Stopped}, []End{RunsOn, RestartsEarly}},
	Failover:   {[]Trouble{Restarted}, []End{RunsOn}},
	Dispatcher: {[]Trouble{Stopped, Restarted}, []End{RunsOn}},
	ShortJobs:  {[]Trouble{Healthy}, []End{RestartsEarly}},
	Archive:    {[]Trouble{Stopped}, []End{RunsOn}},
}

func (f focus) includes(c Cell) bool {
	return slices.Contains(f.troubles, c.Trouble) && slices.Contains(f.ends, c.End) && !c.Blip
}

// addImport adds a store that takes no time for a message, so that only decoding can hold anything up.
func (c Cell) addImport(p *Program) {
	store := p.addTarget(Target{Node: Hub, Behavior: Consumes})
	documents := func(from, size, count int, start time.Duration) {
		p.addFlow(Flow{From: from, To: store, Op: Post, Size: size, Burst: count, Start: start, DecodeRate: jsonRate, Connected: true})
	}
	documents(Troubled, 250*KiB, 40, 2*sec)
	p.addFlow(Flow{From: Troubled, To: store, Op: Flush, Size: 64, Start: 2*sec + 100*ms})

	p.addFlow(Flow{To: p.addConsumer(Troubled), Op: Watch, Size: 64, Reply: 250 * KiB, Results: 10, DecodeRate: jsonRate,
		Start: 4 * sec, Gap: sec, Rounds: 2})

	documents(Troubled, 4*MiB, 12, troubleAt-500*ms)
	p.addFlow(Flow{From: Neighbor, To: store, Op: Ask, Size: 64, Reply: 64, Start: troubleAt - sec, Gap: 50 * ms, Rounds: 50})

	documents(p.addCellNode(), MiB, 24, c.endAt()-200*ms)
}

// addFailover adds a client that also reads the store's memory, for which it uses the store's own address.
func (c Cell) addFailover(p *Program) {
	p.Nodes[Troubled].Service, p.Nodes[Troubled].Rate = true, thinLinkRate
	store := p.addConsumer(Troubled)
	p.addFlow(Flow{To: store, Op: Post, Size: 100, Start: sec / 2, Gap: sec, Rounds: 60})
	p.addFlow(Flow{To: store, Op: Get, Size: 64, Start: sec})
	p.addFlow(Flow{To: store, Op: Post, Size: MiB, Start: burstAt, Burst: 24})
}

func (c Cell) addDispatcher(p *Program) {
	p.Nodes[Troubled].Rate = thinLinkRate
	worker := p.addTarget(Target{Node: Troubled, Behavior: Consumes, Spawned: true})
	p.addFlow(Flow{To: worker, Op: Post, Size: MiB, Start: burstAt, Burst: 24})
}

// addShortJobs adds jobs that start before, during and after the hub's drain, which a call prolongs. Whether a flush passes its message
// may depend on the order of goroutines, so there are many.
func (c Cell) addShortJobs(p *Program) {
	query := p.addTarget(Target{Node: Hub, Behavior: Consumes, Delay: sec})
	p.addFlow(Flow{From: Neighbor, To: query, Op: Ask, Size: 64, Reply: 64, Start: c.endAt() - 200*ms})
	collector := p.addConsumer(Hub)
	for start := c.endAt() - 50*ms; start < c.endAt()+sec; start += 70 * ms {
		job := p.addCellNode()
		p.Nodes[job].Fate, p.Nodes[job].Delay = Finishes, 10*ms
		p.addFlow(Flow{From: job, To: collector, Op: Post, Size: 100, Start: start})
		p.addFlow(Flow{From: job, To: collector, Op: Flush, Size: 64, Start: start + time.Microsecond})
	}
}

// addArchive adds the readers, and calls to the neighbor that fail if the hub has no memory left for them.
func (c Cell) addArchive(p *Program) {
	for range readers - 1 {
		p.addCellNode()
	}
	for _, node := range c.TroubledNodes() {
		p.Nodes[node].Rate = thinLinkRate
		p.addFlow(Flow{To: p.addConsumer(node), Op: Post, Size: MiB, Burst: resultSize / MiB, Allocates: true,
			Start: c.stopAt(node) - 100*ms})
	}
	p.HeapPeak = troubleAt + readers*readerGap + sec
	p.addFlow(Flow{To: p.addConsumer(Neighbor), Op: Async, Size: 64, Reply: 64, Start: sec / 2, Gap: sec, Rounds: 60})
}

// stopAt returns when a troubled node calls Shutdown, if it does.
func (c Cell) stopAt(node int) time.Duration {
	if c.Shape == Archive {
		return troubleAt + time.Duration(slices.Index(c.TroubledNodes(), node))*readerGap
	}
	return troubleAt
}
