package actors

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/flow"
	"railyard/actors/internal/stream"
	"railyard/endpoint"
	"railyard/wire"
)

// letter is a message without its target.
type letter struct {
	// system: for the actor's life, not for its Receive; it has neither header nor sender.
	system  bool
	header  actor.ReadonlyMessageHeader // nil or empty: none
	message any
	sender  *actor.PID // nil: none
}

func letterOf(message any) letter {
	header, m, sender := actor.UnwrapEnvelope(message)
	return letter{header: header, message: m, sender: sender}
}

// MessageUndelivered is published on the sender's EventStream for each remote message that did not, or may not have, reached its
// target. The dead letter for that message follows.
type MessageUndelivered struct {
	// Target and Sender are the message's PIDs. Sender may be nil.
	Target, Sender *actor.PID
	// Message is the original message, or an [Undecoded] if it cannot be decoded again.
	Message any
	// Cause is the reason. With rma.ErrOutcomeUnknown the message may have been delivered. With a [RefusedError] the peer rejected
	// it.
	Cause error
}

// Undecoded stands in a dead letter for a message that could not be decoded.
type Undecoded struct {
	// Type is the message type's name, Size the payload's length in bytes.
	Type string
	Size int
	// Cause is the decoding error.
	Cause error
}

// String describes the message without its payload.
func (u *Undecoded) String() string {
	return fmt.Sprintf("undecoded message(type %q, %d bytes): %v", u.Type, u.Size, u.Cause)
}

// undelivered makes a dead letter of a message that does not leave this node, with the cause beside
// it. The dead letter process answers the sender, as it does for local ones; but not a future that has been answered, as it is where its
// endpoint ends with the message: protoactor's futures take one answer, and a second may change what is being read.
func (n *Node) undelivered(target *actor.PID, l letter, cause error) {
	n.system.EventStream.Publish(
		&MessageUndelivered{Target: target, Sender: l.sender, Message: l.message, Cause: cause})
	if l.system {
		n.system.DeadLetter.SendSystemMessage(target, l.message)
		return
	}
	tell := func() {
		n.system.DeadLetter.SendUserMessage(target, &actor.MessageEnvelope{Message: l.message, Sender: l.sender})
	}
	switch {
	case n.isOurFuture(l.sender):
		if n.futures.fail(l.sender.Id, tell) {
			return
		}
		l.sender = nil
	case n.mayBlock(l.sender): // its own Receive may be the caller, so its mailbox would never drain
		n.inlets.PostUser(l.sender.Id, &actor.DeadLetterResponse{Target: target})
		l.sender = nil
	}
	tell()
}

// mayBlock reports whether the PID, which may be nil, is a local actor with a bounded mailbox.
func (n *Node) mayBlock(pid *actor.PID) bool {
	if pid == nil || !n.isLocal(pid.Address) {
		return false
	}
	p, ok := n.system.ProcessRegistry.GetLocal(pid.Id)
	return ok && flow.Bounded(p)
}

// Undelivered implements [endpoint.Host]; applications do not call it.
func (n *Node) Undelivered(to *endpoint.Endpoint, m *endpoint.Outgoing, err error) {
	n.awaitStart()
	if stream.IsTarget(m.Target.S) || m.Target.S == noticeTarget {
		return // both ends learn that the endpoint has ended; what was refused is a dead letter here already
	}
	target := actor.NewPID(m.Address, m.Target.S)
	message, errDecode := n.codec.Decode(m.Type.S, m.Payload, len(m.Payload) > wire.MaxInline)
	if errDecode != nil {
		n.undelivered(target, letter{
			message: &Undecoded{Type: m.Type.S, Size: len(m.Payload), Cause: errDecode}, sender: n.senderOf(m),
		}, err)
		return
	}
	if errors.Is(err, endpoint.ErrOwnAddress) {
		n.loopBack(m, message)
		return
	}
	switch message := message.(type) {
	case *actor.Watch:
		n.watches.failed(watchName{message.Watcher.GetId(), target.Id}, to, m.Receipt)
	case *actor.Unwatch:
		// There is nothing left to unwatch.
	default:
		n.undelivered(target, letter{system: m.System, message: message, sender: n.senderOf(m)}, err)
	}
}

// loopBack delivers a message whose address has turned out to be another name of this node.
func (n *Node) loopBack(m *endpoint.Outgoing, message any) {
	if !m.System {
		headers, _ := codec.ParseHeaders(m.Headers) // this node wrote them
		n.inlets.PostUser(n.names.local(m.Target.S), &actor.MessageEnvelope{Header: headers, Message: message, Sender: n.senderOf(m)})
		return
	}
	if request, ok := message.(*actor.Watch); ok {
		name := watchName{request.Watcher.GetId(), m.Target.S}
		for _, w := range n.watches.named(name, func(w *watch) bool { return &w.sent == m.Receipt }) {
			n.watches.take(w)
		}
	}
	n.inlets.PostSystem(m.Target.S, message)
}

func (n *Node) senderOf(m *endpoint.Outgoing) *actor.PID {
	if m.Sender == nil {
		return nil
	}
	return n.senderPID(m.Sender.S)
}
