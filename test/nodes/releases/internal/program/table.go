package program

import (
	"fmt"
	"slices"
)

// Shape is the kind of application that a cell runs on the hub.
type Shape string

// The troubled node is a client, a subscriber, the collector, the last stage, the worker, a reader, or a writer.
const (
	Server    Shape = "server"
	LongPoll  Shape = "long-poll"
	Publisher Shape = "publisher"
	Rounds    Shape = "rounds" // a publisher that sends a burst to each subscriber in turn; three of them have the trouble
	Job       Shape = "job"
	Pipeline  Shape = "pipeline"
	Splitter  Shape = "splitter"
	Master    Shape = "master"
	Streamer  Shape = "stream"
	Region    Shape = "region"
	Upload    Shape = "upload"
)

// Trouble is what happens to the troubled nodes of a cell.
type Trouble string

// Each begins at troubleAt, except that Slow, SlowLink, Late and Absent hold from the start.
const (
	Healthy   Trouble = "none"
	Slow      Trouble = "slow"      // its actor, or its link if it has no actor
	SlowLink  Trouble = "slow-link" // over which the application sends small messages
	Hung      Trouble = "hung"
	CutOff    Trouble = "cut-off"  // silent for 10 s
	Silent    Trouble = "silent"   // for good
	Replaced  Trouble = "replaced" // silent, until a new process starts after 45 s
	Killed    Trouble = "killed"
	Stopped   Trouble = "stopped"
	Restarted Trouble = "restarted" // stopped, and back after 20 s
	Revived   Trouble = "revived"   // killed, and back after 20 s
	Late      Trouble = "late"      // started after 20 s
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

// Past is what the nodes of a cell have been through before its program starts. It must make no difference.
type Past string

// In each, all nodes first connect to the hub, and ten quiet minutes follow.
const (
	NoPast       Past = ""
	AfterRestart Past = "after-restart" // of the hub, and then of the troubled node
	AfterOutage  Past = "after-outage"  // of the hub for 45 s, which ends all sessions
)

// The nodes of a cell. Those from Bystander to Latecomer are the visitors, which call, post, put and dial at an otherwise idle actor on
// the hub. A shape may add further nodes.
const (
	Hub = iota
	Troubled
	// Neighbor is a healthy part of the application: another client, subscriber or reader, or the source of the work.
	Neighbor
	// Bystander also watches that actor. It stays until shortly before the horizon, and then shuts down in the middle of its work.
	Bystander
	// Newcomer comes just after the hub's Shutdown has begun, Follower before ShutdownWait has passed, and Latecomer after that.
	// Each shuts down after its work.
	Newcomer
	Follower
	Latecomer
	cellNodes
)

// IsVisitor reports whether a node of a cell is a visitor.
func IsVisitor(node int) bool { return Bystander <= node && node <= Latecomer }

// Cell is one entry in the table of programs.
type Cell struct {
	Shape   Shape
	Trouble Trouble
	End     End
	// Blip cuts the bystander off for three seconds, in which the hub's Shutdown begins.
	Blip bool
	Past Past
	// Documents makes the application's messages large and slow to decode, and adds further receivers of such (documents.go).
	Documents bool
}

// String returns shape/trouble/end, followed by /blip, the past and /documents if the cell has them.
func (c Cell) String() string {
	name := fmt.Sprintf("%s/%s/%s", c.Shape, c.Trouble, c.End)
	if c.Blip {
		name += "/blip"
	}
	if c.Past != NoPast {
		name += "/" + string(c.Past)
	}
	if c.Documents {
		name += "/documents"
	}
	return name
}

var (
	shapes = []Shape{Server, LongPoll, Publisher, Rounds, Job, Pipeline, Splitter, Master, Streamer, Region, Upload,
		Import, Failover, Dispatcher, ShortJobs, Archive}
	troubles = []Trouble{Healthy, Slow, SlowLink, Hung, CutOff, Silent, Replaced, Killed, Stopped, Restarted, Revived, Late, Absent}
	ends     = []End{RunsOn, RestartsEarly, RestartsLate}
)

// Table returns every meaningful combination. A cell with a past follows the same cell without one.
func Table() (cells []Cell) {
	for _, shape := range shapes {
		for _, trouble := range troubles {
			for _, end := range ends {
				cells = append(cells, Cell{Shape: shape, Trouble: trouble, End: end}.variants()...)
			}
		}
	}
	return slices.DeleteFunc(cells, func(c Cell) bool { return !c.meaningful() })
}

func (c Cell) variants() (cells []Cell) {
	for _, c.Blip = range []bool{false, true} {
		for _, c.Past = range []Past{NoPast, AfterRestart, AfterOutage} {
			cells = append(cells, c)
		}
	}
	return append(cells, Cell{Shape: c.Shape, Trouble: c.Trouble, End: c.End, Documents: true})
}

// Short reports whether a cell is in the short form of the table. That has a blip or a past only where it is most likely to matter:
// a blip beside a quick and a long flush, and a past before a first contact with a node that is away. Rounds cost the most, so it
// has them only beside nodes that never return. Of those with documents it has a sample.
func (c Cell) Short() bool {
	switch {
	case c.Documents:
		return slices.Contains(documentSample, c)
	case c.Shape == Rounds:
		return c.End == RunsOn && c.Past == NoPast && slices.Contains([]Trouble{Silent, Killed, Stopped, Absent}, c.Trouble)
	case c.Blip:
		return c.Past == NoPast && (c.Trouble == Healthy || c.Trouble == Silent)
	case c.Past != NoPast:
		return c.Trouble == Late && c.End == RunsOn || c.Shape == Job && c.End == RestartsEarly && c.Trouble == Silent
	}
	return true
}

// TroubledNodes returns the nodes that have the cell's trouble.
func (c Cell) TroubledNodes() []int {
	further := map[Shape]int{Rounds: 2, Archive: readers - 1}[c.Shape]
	nodes := []int{Troubled}
	for i := range further {
		nodes = append(nodes, cellNodes+i)
	}
	return nodes
}

// troubledIsClient reports whether the troubled node only makes requests, and has no actor.
func (c Cell) troubledIsClient() bool {
	return slices.Contains([]Shape{Server, LongPoll, Region, Upload}, c.Shape)
}

func (c Cell) meaningful() bool {
	if f, ok := focuses[c.Shape]; ok {
		return f.includes(c)
	}
	switch {
	case c.Documents && (c.Shape == Streamer || c.Shape == Region):
		return false // they send no messages
	case c.troubledIsClient() && slices.Contains([]Trouble{Hung, Replaced, Late, Absent}, c.Trouble):
		return false // only a node's first process makes requests
	case c.Shape == LongPoll && (c.Trouble == Slow || c.Trouble == SlowLink):
		return false // it sends too little
	case c.Blip:
		return c.End == RestartsEarly
	}
	return c.End != RestartsLate || !slices.Contains([]Trouble{Healthy, CutOff, Late}, c.Trouble) // the early restart covers those
}
