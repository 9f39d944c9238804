// Package history holds what was observed in a run. Its times count from the run's start, and are 0 for what has not happened. No two
// events have the same time.
package history

import (
	"fmt"
	"time"

	"railyard/test/nodes/releases/internal/program"
)

// History is the record of one run.
type History struct {
	Messages []Message // by ID, which is the order in which they were offered
	Nodes    []Node
	Heap     []HeapSample
	End      time.Duration
}

// None stands for no message and no target.
const None = -1

// Message is one message between two nodes, or one put, get, flush or write to a stream. Each hop and each reply is a message of its own.
type Message struct {
	ID, Flow int
	Op       program.Op
	Size     int
	From, To int // nodes
	// Sender names the goroutine or actor that sends it, and Actor the actor or stream that gets it. Actor is "" for a reply to a call,
	// and for a put or flush. Target is the actor's target, or None.
	Sender, Actor string
	Target        int
	// Parent is the message that caused it, and Call the call whose reply it is or may lead to.
	Parent, Call int
	Hops         int
	// Deadline is that of its context or future.
	Deadline time.Duration

	// Offered is when its send began, and Returned when that returned. For an operation with a result, Completed is when that succeeded.
	Offered, Returned, Completed time.Duration
	// Arrived is when its target's node decoded it, or else when it was received.
	Arrived time.Duration
	// Strayed is when a process decoded it that does not have the address to which it was sent.
	Strayed time.Duration
	// Posted is when it entered a mailbox that reports that.
	Posted time.Duration
	// Its actor worked on it from Started to Done.
	Started, Done time.Duration
	// EOF is when the reader of a stream got io.EOF after it, or within it.
	EOF time.Duration
	// Receptions counts how often an actor got it. Damaged is set if its bytes had changed.
	Receptions int
	Damaged    bool

	// Confirmed is when the writer of an upload took it for done, and Read when the target's actor read its memory. Misread is set if that
	// held other bytes. The upload is the Parent of its announcement, and of the message that passes it on. Any other put is Read
	// when its notification is received, and its Parent is its manifest.
	Confirmed, Read time.Duration
	Misread         bool

	// Failed is when its sender got an error or a report. Unknown is set if that leaves open whether it arrives, and Expired if it
	// matches context.DeadlineExceeded.
	Failed           time.Duration
	Cause            string
	Unknown, Expired bool
}

// Accepted reports whether the message's send has returned before any failure. The other operations return only with their results.
func (m *Message) Accepted() bool {
	switch m.Op {
	case program.Ask, program.Put, program.Get, program.Fence, program.Flush, program.Notice:
		return false
	default:
		return m.Returned != 0 && (m.Failed == 0 || m.Failed > m.Returned)
	}
}

func (m *Message) String() string {
	return fmt.Sprintf("message %d of flow %d (%s, %s, node %d to %d/%s, offered at %v)",
		m.ID, m.Flow, m.Op, program.Size(m.Size), m.From, m.To, m.Actor, m.Offered.Round(time.Millisecond))
}

// Node is the end of a node's first process, and what the node was told.
type Node struct {
	// Leaving is when it called Shutdown or died, and Gone when Shutdown returned or it died. Back is when the second process started.
	Leaving, Gone, Back time.Duration
	// Error is Shutdown's, or "". Expired is set if it matches context.DeadlineExceeded.
	Error   string
	Expired bool
	// Lost is how many messages it had counted as lost when Shutdown returned.
	Lost int
	// Terminated is when the watch of program.Node.Watches ended.
	Terminated time.Duration
	// Warnings are the messages that its processes have logged as warnings or errors.
	Warnings []string
}

// HeapSample is the live heap of all nodes together.
type HeapSample struct {
	At    time.Duration
	Bytes int
}
