package program

import (
	"fmt"
	"slices"
	"time"
)

// Shape is the kind of application that a cell runs on the hub.
type Shape string

// The troubled node is a client, a subscriber, the collector, the last stage, the worker, or a reader.
const (
	Server    Shape = "server"
	Publisher Shape = "publisher"
	Job       Shape = "job"
	Pipeline  Shape = "pipeline"
	Splitter  Shape = "splitter"
	Master    Shape = "master"
	Streamer  Shape = "stream"
	Region    Shape = "region"
)

// Trouble is what happens to one node of a cell.
type Trouble string

// Each begins at troubleAt, except that Slow and Absent hold from the start.
const (
	Healthy   Trouble = "none"
	Slow      Trouble = "slow" // its actor, or its link if it has no actor
	Hung      Trouble = "hung"
	CutOff    Trouble = "cut-off" // silent for 10 s
	Silent    Trouble = "silent"  // for good
	Killed    Trouble = "killed"
	Stopped   Trouble = "stopped"
	Restarted Trouble = "restarted" // stopped, and back after 20 s
	Revived   Trouble = "revived"   // killed, and back after 20 s
	Absent    Trouble = "absent"    // never started
)

// End is what becomes of a cell's hub.
type End string

// A hub that shuts down is back two seconds after Shutdown has returned.
const (
	RunsOn        End = "runs-on"
	RestartsEarly End = "restarts-early" // while the trouble is new
	RestartsLate  End = "restarts-late"  // when it is over a minute old
)

// The nodes of a cell.
const (
	Hub = iota
	Troubled
	// Neighbor is a healthy part of the application: another client, subscriber or reader, or the source of the work.
	Neighbor
	// Bystander watches an otherwise idle actor on the hub, and keeps asking it.
	Bystander
	// Newcomer first asks that actor just after the hub's Shutdown has begun, and Latecomer when ShutdownWait has passed too.
	Newcomer
	Latecomer
	cellNodes
)

const (
	troubleAt   = 10 * time.Second
	cellHorizon = 150 * time.Second
	// burstAt is when bulk work starts, so that most of it is still to do at troubleAt.
	burstAt = troubleAt - 100*time.Millisecond
)

// Cell is one entry in the table of programs.
type Cell struct {
	Shape   Shape
	Trouble Trouble
	End     End
}

func (c Cell) String() string { return fmt.Sprintf("%s/%s/%s", c.Shape, c.Trouble, c.End) }

// Table returns every meaningful combination.
func Table() (cells []Cell) {
	for _, shape := range []Shape{Server, Publisher, Job, Pipeline, Splitter, Master, Streamer, Region} {
		for _, trouble := range []Trouble{Healthy, Slow, Hung, CutOff, Silent, Killed, Stopped, Restarted, Revived, Absent} {
			for _, end := range []End{RunsOn, RestartsEarly, RestartsLate} {
				if c := (Cell{shape, trouble, end}); c.meaningful() {
					cells = append(cells, c)
				}
			}
		}
	}
	return cells
}

// troubledIsClient reports whether the troubled node only makes requests, and has no actor.
func (c Cell) troubledIsClient() bool { return c.Shape == Server || c.Shape == Region }

func (c Cell) meaningful() bool {
	if c.troubledIsClient() && (c.Trouble == Hung || c.Trouble == Absent) {
		return false
	}
	return c.End != RestartsLate || !slices.Contains([]Trouble{Healthy, CutOff}, c.Trouble) // the early restart covers those
}

// Program returns the cell's program, which has the default settings.
func (c Cell) Program() *Program {
	p := &Program{Cell: &c, Scale: 1, Rails: 2, Horizon: cellHorizon}
	p.Nodes = slices.Repeat([]Node{{Delay: 500 * time.Microsecond, Rate: 125e6}}, cellNodes)
	c.addEnd(p)
	c.addShape(p)
	c.addTrouble(p)
	return p
}

func (p *Program) addTarget(t Target) (index int) {
	t.Actors = 1
	p.Targets = append(p.Targets, t)
	return len(p.Targets) - 1
}

func (p *Program) addFlow(f Flow) {
	f.Group, f.Rounds, f.Burst = len(p.Flows), max(f.Rounds, 1), max(f.Burst, 1)
	p.Flows = append(p.Flows, f)
}

// addEnd adds the hub's fate, and the nodes that observe it.
func (c Cell) addEnd(p *Program) {
	hub := &p.Nodes[Hub]
	at := troubleAt + 7*time.Second
	if c.End == RestartsLate {
		at = troubleAt + 66*time.Second
	}
	if c.End != RunsOn {
		hub.Fate, hub.At, hub.Down = ShutsDown, at, 2*time.Second
	}
	desk := p.addTarget(Target{Node: Hub, Behavior: Consumes})
	ask := func(from, rounds int, start time.Duration) {
		p.addFlow(Flow{From: from, To: desk, Op: Ask, Size: 64, Reply: 64, Start: start, Gap: time.Second, Rounds: rounds})
	}
	p.Nodes[Bystander].Watches = true
	ask(Bystander, 130, 300*time.Millisecond)
	ask(Newcomer, 2, at+500*time.Millisecond)
	ask(Latecomer, 2, at+8*time.Second)
}

func (c Cell) addShape(p *Program) {
	const second = time.Second
	consumer := func(node int) int {
		return p.addTarget(Target{Node: node, Behavior: Consumes, Delay: 5 * time.Millisecond})
	}
	switch c.Shape {
	case Server:
		server := consumer(Hub)
		p.addFlow(Flow{From: Troubled, To: server, Op: Future, Size: 64, Reply: MiB, Start: burstAt, Burst: 240})
		p.addFlow(Flow{From: Neighbor, To: server, Op: Ask, Size: 64, Reply: KiB, Start: second / 2, Gap: second, Rounds: 120})
	case Publisher:
		p.addFlow(Flow{To: consumer(Troubled), Also: []int{consumer(Neighbor)}, Op: Post, Size: MiB, Start: 5 * second,
			Gap: 400 * time.Millisecond, Rounds: 240})
	case Job:
		p.addFlow(Flow{To: consumer(Troubled), Op: Post, Size: MiB, Start: burstAt, Burst: 240})
		p.addFlow(Flow{To: consumer(Troubled), Op: Post, Size: 100, Start: second / 2, Gap: second, Rounds: 120}) // reports
	case Pipeline:
		relay := p.addTarget(Target{Node: Hub, Behavior: Forwards, Next: consumer(Troubled)})
		p.addFlow(Flow{From: Neighbor, To: relay, Op: Post, Size: MiB, Start: burstAt, Burst: 200, Hops: 1})
	case Splitter:
		parser := p.addTarget(Target{Node: Hub, Behavior: Splits, Next: consumer(Troubled), Parts: 32, PartSize: 256 * KiB})
		p.addFlow(Flow{From: Neighbor, To: parser, Op: Post, Size: 8 * MiB, Start: burstAt, Burst: 24, Hops: 1})
	case Master:
		worker := consumer(Troubled)
		master := p.addTarget(Target{Node: Hub, Behavior: Splits, Next: worker, Parts: 180, PartSize: MiB})
		p.Targets[worker].Behavior, p.Targets[worker].Next = Forwards, master
		p.addFlow(Flow{From: Neighbor, To: master, Op: Post, Size: 64, Start: burstAt, Hops: 2})
	case Streamer:
		for _, node := range []int{Troubled, Neighbor} {
			p.addFlow(Flow{To: consumer(node), Op: Stream, Size: 512 * KiB, Start: second / 4, Gap: second / 2, Rounds: 200})
		}
	case Region:
		owner := consumer(Hub)
		p.addFlow(Flow{From: Troubled, To: owner, Op: Get, Size: 48 * MiB, Start: burstAt, Gap: 10 * second, Rounds: 5})
		p.addFlow(Flow{From: Neighbor, To: owner, Op: Get, Size: 256 * KiB, Start: second / 2, Gap: second, Rounds: 120})
	}
}

func (c Cell) addTrouble(p *Program) {
	n := &p.Nodes[Troubled]
	target := slices.IndexFunc(p.Targets, func(t Target) bool { return t.Node == Troubled })
	switch c.Trouble {
	case Healthy:
	case Slow:
		if c.troubledIsClient() {
			n.Rate = 2 * MiB
		} else {
			p.Targets[target].Delay = 1200 * time.Millisecond
		}
	case Hung:
		p.Targets[target].Pauses = []Pause{{troubleAt, cellHorizon}}
	case CutOff:
		p.Outages = []Outage{{Nodes: []int{Troubled}, Rail: AllRails, From: troubleAt, For: 10 * time.Second}}
	case Silent:
		n.Fate, n.At = Freezes, troubleAt
	case Killed:
		n.Fate, n.At = Crashes, troubleAt
	case Stopped:
		n.Fate, n.At = ShutsDown, troubleAt
	case Restarted:
		n.Fate, n.At, n.Down = ShutsDown, troubleAt, 20*time.Second
	case Revived:
		n.Fate, n.At, n.Down = Crashes, troubleAt, 20*time.Second
	case Absent:
		n.Fate = Crashes
	}
}
