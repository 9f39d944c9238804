package actors

import (
	"context"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// callPrefix begins the id that a call's request names as its sender. To a peer of any release it is a future's id, so that peer replies,
// forwards and authorizes as it does for futures. Protoactor never generates the dot.
const callPrefix = futurePrefix + "."

func isCall(id string) bool { return strings.HasPrefix(id, callPrefix) }

// isForeignCall reports whether the PID, which may be nil, is a call of another node.
func (n *Node) isForeignCall(pid *actor.PID) bool {
	return isCall(pid.GetId()) && !n.isLocal(pid.Address)
}

// call is one request that waits for its reply. It is in the node's table of futures, and not in the process registry.
//
// Invariant: whoever takes it out of the table sets its result, so it has exactly one. Its id is never used again, so a late or second
// reply cannot reach another call.
type call struct {
	table  *futures
	id     string
	sender endpoint.Ref
	first  request // its entry in the table, until a local actor forwards the request

	reply any
	err   error
	// Once the result is set, done is closed or then is called. The other one is nil.
	done chan struct{}
	then func()
	// unwatch, if set, stops watching the caller's context. Owner: table.mu.
	unwatch func() bool
}

var _ ownFuture = (*call)(nil)

// open gives the call its id, and enters it.
func (f *futures) open(c *call) {
	var buf [96]byte
	address := f.node.address
	name := append(append(append(buf[:0], address...), '/'), callPrefix...)
	c.sender = *endpoint.NewRefOnce(string(strconv.AppendUint(name, f.lastCall.Add(1), 32)))
	c.table, c.id, c.first.call = f, c.sender.S[len(address)+1:], c
	f.mu.Lock()
	f.waiting[c.id] = &c.first
	f.mu.Unlock()
}

// take removes a call, and returns it unless it has been taken before.
func (f *futures) take(id string) *call {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.waiting[id]
	if r == nil {
		return nil
	}
	delete(f.waiting, id)
	return r.call
}

// process returns the future or call with that id, if it still waits.
func (f *futures) process(id string) (actor.Process, bool) {
	if !isCall(id) {
		return f.node.system.ProcessRegistry.GetLocal(id)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.waiting[id]; r != nil {
		return r.call, true
	}
	return f.node.system.DeadLetter, false
}

// callPID returns a PID that leads to a call of this node.
func (f *futures) callPID(id string) *actor.PID {
	p, _ := f.process(id)
	return protoactor.BoundPID(f.node.system, id, p)
}

// answerCall finishes a call with its reply. A reply that no call waits for is a dead letter. It never blocks.
func (f *futures) answerCall(id string, message any) {
	if c := f.take(id); c != nil {
		c.finish(resultOf(actor.UnwrapEnvelopeMessage(message)))
		return
	}
	system := f.node.system
	system.DeadLetter.SendUserMessage(system.NewLocalPID(id), message)
}

// rescueReply subscribes to the actor system's events. Protoactor looks for a copy of a call's PID in the process registry, so a local
// reply to such a copy arrives as a dead letter. So does a remote reply that this node cannot decode.
func (f *futures) rescueReply(event any) {
	dead, ok := event.(*actor.DeadLetterEvent)
	if !ok || !isCall(dead.PID.GetId()) || !f.node.isLocal(dead.PID.Address) {
		return
	}
	if _, system := dead.Message.(actor.SystemMessage); system {
		return
	}
	if c := f.take(dead.PID.Id); c != nil {
		c.finish(resultOf(dead.Message))
	}
}

// finish sets the result of a call that has been taken out of the table.
func (c *call) finish(reply any, err error) {
	c.reply, c.err = reply, err
	if c.then == nil {
		close(c.done)
		return
	}
	if c.unwatch != nil {
		c.unwatch()
	}
	c.then()
}

func (c *call) fail(err error) {
	if c.table.take(c.id) != nil {
		c.finish(nil, err)
	}
}

// endWith fails a call whose request has been sent when ctx ends.
func (c *call) endWith(ctx context.Context) {
	if ctx.Done() == nil {
		return
	}
	unwatch := context.AfterFunc(ctx, func() { c.fail(rma.Unknown(ctx.Err())) })
	c.table.mu.Lock()
	waits := c.table.waiting[c.id] != nil
	if waits {
		c.unwatch = unwatch
	}
	c.table.mu.Unlock()
	if !waits {
		unwatch()
	}
}

// SendUserMessage implements actor.Process.
func (c *call) SendUserMessage(_ *actor.PID, message any) { c.table.answerCall(c.id, message) }

// SendSystemMessage implements actor.Process. A call is no actor, so an actor that watches it gets Terminated at once, on any node.
func (c *call) SendSystemMessage(pid *actor.PID, message any) {
	c.table.node.system.DeadLetter.SendSystemMessage(pid, message)
}

// Stop implements actor.Process.
func (*call) Stop(*actor.PID) {}
