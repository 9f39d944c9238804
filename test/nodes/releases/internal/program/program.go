// Package program describes ordinary applications, and generates one from a seed.
package program

import (
	"slices"
	"strconv"
	"time"
)

// Sizes in bytes.
const (
	KiB = 1 << 10
	MiB = 1 << 20
)

// Program is an application, and the faults that it meets.
type Program struct {
	Seed uint64
	// Cell is set in a program from the table, which has no seed.
	Cell *Cell
	// Scale divides the default limits. At 1 the nodes set none.
	Scale int
	Rails int
	// SendWait is the setting of every node. 0 leaves the default.
	SendWait time.Duration
	// Horizon is when all actors and links become fast, so that the remaining work can finish.
	Horizon time.Duration
	// Timed marks a program without faults, whose groups are compared with an earlier release for throughput.
	Timed bool
	// HeapPeak is a time at which the heap is measured besides the regular ones, or 0.
	HeapPeak time.Duration

	Nodes   []Node // Nodes[0] is the hub, which takes part in every group and ends only in a cell
	Targets []Target
	Flows   []Flow
	Outages []Outage
}

// Name returns the program's cell or seed.
func (p *Program) Name() string {
	if p.Cell != nil {
		return p.Cell.String()
	}
	return strconv.FormatUint(p.Seed, 10)
}

// MaxMessage returns the setting of every node.
func (p *Program) MaxMessage() int { return 64 * MiB / p.Scale }

// Window returns the setting of every node.
func (p *Program) Window() int { return p.MaxMessage()*5/4 + 128*KiB }

// MaxMemory returns the setting of every node whose release has it.
func (p *Program) MaxMemory() int { return 512 * MiB / p.Scale }

// MaxOverflow returns the setting of every node.
func (p *Program) MaxOverflow() int { return 256 * MiB / p.Scale }

// StreamWindow returns the setting of every node.
func (p *Program) StreamWindow() int { return 4 * MiB / p.Scale }

// Link returns the node whose Delay and Rate apply between two nodes.
func (p *Program) Link(a, b int) *Node { return &p.Nodes[max(a, b)] }

// Mixed reports whether some nodes run an earlier release.
func (p *Program) Mixed() bool {
	return slices.ContainsFunc(p.Nodes, func(n Node) bool { return n.Old })
}

// Fate is how a node's first process ends.
type Fate string

// Each happens at Node.At, except that Finishes also waits for the node's flows.
const (
	Stays     Fate = ""
	Finishes  Fate = "shuts down after its work"
	ShutsDown Fate = "shuts down"
	Crashes   Fate = "crashes"
	Freezes   Fate = "freezes"
)

// Node is a process, and its link to the nodes before it.
type Node struct {
	Delay time.Duration // one way
	Rate  int           // bytes per second, of each connection in each direction
	Fate  Fate
	At    time.Duration
	// Limit is the timeout of Shutdown's context, or 0 for none.
	Limit time.Duration
	// Down is how long it takes until a second process serves the node's targets, or 0 for never.
	Down time.Duration
	// Old marks a node that runs an earlier release.
	Old bool
	// Watches has the node watch the first actor of Targets[0].
	Watches bool
	// Service gives the node a further address, which senders use for its actors. The second process has that address on another host.
	// The first host then returns as a standby, with the same actors and only its own addresses.
	Service bool
}

// AllRails as Outage.Rail cuts every NIC of the nodes.
const AllRails = -1

// Outage cuts NICs for less than OutageLimit.
type Outage struct {
	Nodes     []int
	Rail      int
	From, For time.Duration
	// Rejects resets connections and refuses dials, as a firewall may. Otherwise packets vanish.
	Rejects bool
}

// Behavior is what a target does with a message, after Target.Service.
type Behavior string

// A request is answered by the last actor that it reaches.
const (
	Consumes Behavior = "consuming"
	Pooled   Behavior = "pooled"     // a round-robin pool of four, of which only the first routee pauses
	Forwards Behavior = "forwarding" // to Target.Next, which may be on the same node, until the message has made Flow.Hops
	Splits   Behavior = "splitting"  // sends Target.Parts messages to Target.Next for each that has Flow.Hops, and consumes the others
	Calls    Behavior = "calling"    // asks Target.Next, and waits for the reply
	Stores   Behavior = "storing"    // reads each upload that is announced to it, and tells Target.Next
	Defers   Behavior = "deferring"  // answers after Target.Delay, and takes the next message meanwhile
)

// Target is a group of like actors on a node. Streams to it have a reader each, which is as slow.
type Target struct {
	Node     int
	Behavior Behavior
	Actors   int
	Control  bool          // its actors are in Config.ControlActors
	Spawned  bool          // its flows spawn its actor from another node, under a generated name
	Member   bool          // with Spawned: they start a group, of which the actor is the only member
	Delay    time.Duration // for each message
	Rate     int           // bytes per second, or 0 for no limit
	Pauses   []Pause
	Next     int

	Parts, PartSize int
}

// Pause is a time in which an actor finishes no message.
type Pause struct{ From, For time.Duration }

// Service returns how long an actor works on a message, apart from its pauses.
func (t *Target) Service(size int) time.Duration {
	switch {
	case t.Behavior == Defers:
		return 0
	case t.Rate == 0:
		return t.Delay
	}
	return t.Delay + Transfer(size, t.Rate)
}

// Transfer returns how long some bytes take at a rate in bytes per second.
func Transfer(bytes, rate int) time.Duration {
	return time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
}

// Op is the call that sends a message.
type Op string

// The operations of flows.
const (
	Post   Op = "Send"
	Send   Op = "Node.Send"
	Try    Op = "Node.Send without waiting"
	Future Op = "RequestFuture"
	Ask    Op = "Ask"      // Future, in a release that lacks it
	Async  Op = "AskAsync" // likewise
	Stream Op = "stream"
	Put    Op = "put"
	Get    Op = "get"
	Fence  Op = "fenced put"
	Flush  Op = "Flush"
	// Watch has a new actor watch another new one and send it a request. That responds, and stops. Both messages are recorded as Post.
	Watch Op = "Watch and Request"
)

// The operations that follow from those.
const (
	Reply  Op = "Respond" // to a call or a future
	Notice Op = "Terminated"
)

// Calls reports whether the operation ends with a reply.
func (o Op) Calls() bool { return o == Future || o == Ask || o == Async }

// Flushes reports whether the operation waits for the earlier messages of its session.
func (o Op) Flushes() bool { return o == Flush || o == Fence }

// Announcement is how a writer tells a target that Stores of a put. Such a put is an upload.
type Announcement string

// The message and the call follow a put that has succeeded. The target rejects a call for a put into another process.
const (
	Unannounced    Announcement = ""
	ByNotification Announcement = "notification"
	ByMessage      Announcement = "message"
	ByCall         Announcement = "call"
)

// Spread as Flow.Actor sends to a target's actors in turn.
const Spread = -1

// Flow is what one goroutine sends: Rounds of Burst messages, with a Gap after each round.
type Flow struct {
	// Group numbers the flows that differ only in their peer and their start.
	Group         int
	From          int   // a node
	To, Actor     int   // a target, and one of its actors
	Also          []int // further targets, each of which gets a message in turn
	Op            Op
	Size, Reply   int
	Raw           bool // the message is a []byte, and not a type with a serializer
	Start, Gap    time.Duration
	Rounds, Burst int
	// Timeout is that of each Node.Send or call, or 0 for none.
	Timeout time.Duration
	// Hops is how often a message may be forwarded to another node.
	Hops int
	// Overlaps lets a round begin while calls of the last one are open.
	Overlaps bool
	// Connected has the sender connect when the program starts.
	Connected bool
	// Redials gives each message a stream of its own, which is then closed.
	Redials bool
	// Receipt has the writer wait for a byte from the reader before it closes such a stream. As in TCP, nothing else tells it that the
	// reader has closed its end at the same moment.
	Receipt bool
	// InBursts gives each target its whole burst in turn, instead of one message.
	InBursts bool
	// Announce makes each put an upload. After an error, its writer begins again.
	Announce Announcement
	// DecodeRate is how many bytes of its messages the receiver decodes in a second, or 0 if that takes no time.
	DecodeRate int
	// Manifest is the size of a message that belongs to each put. It announces an upload. Otherwise it precedes the put, which then
	// notifies the same actor.
	Manifest int
	// Allocates has the serializer return new memory for each message, as JSON does. Otherwise a queued message may take none.
	Allocates bool
	// Results is how often the worker of a Watch responds, if more than once.
	Results int
}

// Bytes returns how much the flow sends.
func (f *Flow) Bytes() int { return f.Rounds * f.Burst * f.Size }
