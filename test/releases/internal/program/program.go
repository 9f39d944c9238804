// Package program describes ordinary applications, and generates one from a seed.
package program

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Sizes in bytes.
const (
	KiB = 1 << 10
	MiB = 1 << 20
)

const (
	// Horizon is when floods end.
	Horizon = 10 * time.Second
	// Patience is how long a request, a put or a Node.Send may take.
	Patience = 10 * time.Second
	// CallPatience is how long a Call may take.
	CallPatience = 2 * Patience
	// ShutdownWait is the setting of every node whose release has it.
	ShutdownWait = 5 * time.Second
)

// Program is an application. Node 0 is the hub: one end of every flow is there.
type Program struct {
	Seed uint64
	// Scale divides the default limits.
	Scale   int
	Rails   int
	Nodes   []Node
	Targets []Target
	Flows   []Flow
}

// MaxMessage returns the setting of every node.
func (p *Program) MaxMessage() int { return 64 * MiB / p.Scale }

// Window returns the setting of every node.
func (p *Program) Window() int { return p.MaxMessage()*5/4 + 128*KiB }

// MaxMemory returns the setting of every node whose release has it.
func (p *Program) MaxMemory() int { return 512 * MiB / p.Scale }

// StreamWindow returns the setting of every node.
func (p *Program) StreamWindow() int { return 4 * MiB / p.Scale }

// Peer returns the end of a flow that is not the hub.
func (p *Program) Peer(f *Flow) *Node { return &p.Nodes[max(f.From, p.Targets[f.To].Node)] }

// Fate is how a node ends.
type Fate string

// Each strikes at Node.At. The first three also wait until the node's own flows have ended.
const (
	Stays     Fate = "stays"
	Exits     Fate = "exits" // without Shutdown
	ShutsDown Fate = "shuts down"
	Crashes   Fate = "crashes"
	Freezes   Fate = "freezes"
	Pauses    Fate = "pauses"   // freezes for Pause
	Restarts  Fate = "restarts" // shuts down, and is back at its address after Node.Down
)

// Pause is how long a node with the fate Pauses is frozen.
const Pause = 3 * time.Second

// Node is a process, and its link to the hub.
type Node struct {
	Delay time.Duration // one way
	Rate  int           // bytes per second, of each connection in each direction
	Fate  Fate
	At    time.Duration
	// Limit is the time that it gives Shutdown, and Down the time between its two processes.
	Limit, Down time.Duration
	// Polled says that the hub has a request open there that is never answered.
	Polled bool
	// Old says that the node runs the older release in a mixed run.
	Old bool
}

// Fails reports whether the node stops working while it is in use.
func (n *Node) Fails() bool { return n.Fate == Crashes || n.Fate == Freezes || n.Fate == Pauses }

// Dies reports whether the node stops working for good.
func (n *Node) Dies() bool { return n.Fate == Crashes || n.Fate == Freezes }

// JudgedUntil returns when a flow's measurement ends: a second before its peer dies, and otherwise never.
func (p *Program) JudgedUntil(f *Flow) time.Duration {
	if peer := p.Peer(f); peer.Dies() {
		return peer.At - time.Second
	}
	return math.MaxInt64
}

// Restarting returns the node on a flow's path that restarts, or nil.
func (p *Program) Restarting(f *Flow) *Node {
	t := &p.Targets[f.To]
	if t.Behavior == Forwards && p.Nodes[t.Node].Fate != Restarts {
		t = &p.Targets[t.Next]
	}
	if n := &p.Nodes[t.Node]; n.Fate == Restarts {
		return n
	}
	return nil
}

// Behavior is what a target does with a message.
type Behavior string

// Every behavior ends by answering the message, if it is a request.
const (
	Fast     Behavior = "fast"
	Slow     Behavior = "slow"       // takes Target.Service
	Stuck    Behavior = "stuck"      // until all flows have ended
	Routed   Behavior = "routed"     // a round-robin pool of four whose first routee is stuck
	Pooled   Behavior = "pooled"     // such a pool of fast routees
	Forwards Behavior = "forwarding" // to Target.Next, which may be on the same node
	Calls    Behavior = "calling"    // asks Target.Next, and waits for its reply
	Waits    Behavior = "waiting"    // until the flow Target.Until has ended
	Defers   Behavior = "deferring"  // answers after Target.Delay, and takes the next message meanwhile
	Stalls   Behavior = "stalling"   // until the program has run for Target.Delay
)

// Target is a group of like actors on a node. Streams to it have a reader each, with the same behavior.
type Target struct {
	Node     int
	Behavior Behavior
	Actors   int
	Delay    time.Duration // for each message
	Rate     int           // bytes per second, or 0 for no limit
	Next     int
	Until    int
}

// Service returns how long an actor works on a message.
func (t *Target) Service(size int) time.Duration {
	if t.Rate == 0 {
		return t.Delay
	}
	return t.Delay + Transfer(size, float64(t.Rate))
}

// Transfer returns how long some bytes take at a rate in bytes per second.
func Transfer(bytes int, rate float64) time.Duration {
	return time.Duration(float64(bytes) / rate * float64(time.Second))
}

// Op is the call by which a flow sends.
type Op string

// Those for which Awaits is true wait for the results of a round before the next one.
const (
	Post    Op = "Send"
	Send    Op = "Node.Send"
	Try     Op = "Node.Send without waiting"
	Async   Op = "AskAsync" // Try, in a release that lacks it
	Request Op = "RequestFuture"
	Stream  Op = "stream"
	Put     Op = "put"
	Flush   Op = "put and Flush"
	Fence   Op = "fenced put"
	Spawned Op = "Request from a new actor" // which has a unique name, and stops at the reply
	Call    Op = "Ask"                      // RequestFuture, in a release that lacks it
	Future  Op = "RequestFuture without waiting"
)

// Puts reports whether the operation needs no actor.
func (o Op) Puts() bool { return o == Put || o == Flush || o == Fence }

// Calls reports whether the operation is a request whose sender goes on meanwhile.
func (o Op) Calls() bool { return o == Call || o == Future }

// Replied reports whether the operation ends with a reply.
func (o Op) Replied() bool { return o == Request || o == Spawned || o.Calls() }

// Awaits reports whether a round waits for its results.
func (o Op) Awaits() bool { return o.Puts() || o.Replied() && !o.Calls() }

// Spread as Flow.Actor sends to a target's actors in turn.
const Spread = -1

// Flow is what one goroutine sends: Rounds of Burst messages, with a Gap after each round.
type Flow struct {
	// Group numbers the flows that differ only in their peer and their start.
	Group         int
	From          int // a node
	To, Actor     int // a target, and one of its actors
	Op            Op
	Size, Reply   int
	Raw           bool // the message is a []byte, and not a type with a serializer
	Start, Gap    time.Duration
	Rounds, Burst int
	// Flood says that the flow sends as fast as it can, and stops at Horizon if it has rounds left.
	Flood bool
	// Connected says that the sender connects when the program starts.
	Connected bool
}

// Bytes returns the most that the flow sends.
func (f *Flow) Bytes() int { return f.Rounds * f.Burst * f.Size }

// Size formats a number of bytes.
func Size(bytes int) string {
	switch {
	case bytes >= MiB:
		return fmt.Sprintf("%.1f MiB", float64(bytes)/MiB)
	case bytes >= KiB:
		return fmt.Sprintf("%d KiB", bytes/KiB)
	}
	return fmt.Sprintf("%d B", bytes)
}

// String describes the program, with a line for each group of flows.
func (p *Program) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %d peers, %d rails, MaxMemory %s, Window %s, MaxMessage %s", p.Seed, len(p.Nodes)-1, p.Rails,
		Size(p.MaxMemory()), Size(p.Window()), Size(p.MaxMessage()))
	first := 0
	for last := range p.Flows {
		f, l, peer := &p.Flows[first], &p.Flows[last], p.Peer(&p.Flows[first])
		if last+1 < len(p.Flows) && p.Flows[last+1].Group == f.Group {
			continue
		}
		fmt.Fprintf(&b, "\n  flows %d-%d from nodes %d-%d, starting %v-%v: ", first, last, f.From, l.From, f.Start, l.Start)
		if f.Flood {
			b.WriteString("flood of up to ")
		}
		fmt.Fprintf(&b, "%d × %d × %s by %s", f.Rounds, f.Burst, Size(f.Size), f.Op)
		if f.Op.Replied() {
			fmt.Fprintf(&b, " for %s", Size(f.Reply))
		}
		fmt.Fprintf(&b, ", gap %v, to %s; peer: %v away, %s/s, %s", f.Gap, p.describe(f.To), peer.Delay, Size(peer.Rate), peer.Fate)
		if peer.Fails() {
			fmt.Fprintf(&b, " at %v", peer.At)
		} else if peer.Fate == ShutsDown {
			fmt.Fprintf(&b, " within %v", peer.Limit)
		}
		if n := p.Restarting(f); n != nil {
			fmt.Fprintf(&b, "; restart at %v within %v, down for %v, polled: %t", n.At, n.Limit, n.Down, n.Polled)
		}
		first = last + 1
	}
	return b.String()
}

func (p *Program) describe(target int) string {
	t := &p.Targets[target]
	text := fmt.Sprintf("target %d (%d %s on node %d", target, t.Actors, t.Behavior, t.Node)
	switch t.Behavior {
	case Slow, Defers, Stalls:
		text += fmt.Sprintf(", %v each, %s/s", t.Delay, Size(t.Rate))
	case Forwards, Calls:
		text += ", next " + p.describe(t.Next)
	case Waits:
		text += fmt.Sprintf(", for flow %d", t.Until)
	default:
	}
	return text + ")"
}
