package actors

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/spawn"
	"railyard/actors/internal/stream"
	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rma"
	"railyard/wire"
)

// letter is a message without its target.
type letter struct {
	// system: for the actor's life, not for its Receive; it has neither header nor sender.
	system  bool
	header  actor.ReadonlyMessageHeader // nil or empty: none
	message any
	sender  *actor.PID // nil: none
	kind    local.Kind // which follows from sender
	// passed means that it is a request of this node, which an actor or a router here may have passed on.
	passed bool
}

func letterOf(message any) letter {
	header, m, sender := actor.UnwrapEnvelope(message)
	return letter{header: header, message: m}.from(sender)
}

// from returns the letter with that sender, which may be nil.
func (l letter) from(sender *actor.PID) letter {
	l.sender, l.kind = sender, local.KindOf(sender.GetId())
	return l
}

// MessageUndelivered is published on the sender's EventStream for each remote message that did not, or may not have, reached its
// target. A dead letter event for that message follows.
//
// The sender of a request that did not reach its target gets an actor.DeadLetterResponse. If the request may have run, a local actor
// gets this value instead, and a future fails with Cause.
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

// undelivered reports a message that will not be sent, or not again, to the EventStream and to its sender. to is nil unless a session had
// accepted it.
func (n *Node) undelivered(to *endpoint.Endpoint, target *actor.PID, l letter, cause error) {
	if spawn.IsCancel(l.message) {
		n.spawns.Park(l.sender.GetId())
		return
	}
	if f, ok := l.message.(*callFailure); ok {
		if f.kind != failureAnswered { // the node's own notice
			return
		}
		l.message = f.err
	}
	n.records.notSent(target, l, cause)
	report := &MessageUndelivered{Target: target, Sender: l.sender, Message: l.message, Cause: cause}
	n.system.EventStream.Publish(report)
	switch unknown := errors.Is(cause, rma.ErrOutcomeUnknown); {
	case l.system:
		n.system.DeadLetter.SendSystemMessage(target, l.message)
	case l.kind.IsRequest():
		n.deadLetter(target, l.message, mute(l.sender, unknown))
		n.requests.undelivered(l.sender, to, cause)
	case unknown: // a DeadLetterResponse would invite a retry
		if l.sender != nil && n.isLocal(l.sender.Address) {
			n.inlets.PostUser(l.sender.Id, report)
		}
		n.deadLetter(target, l.message, nil)
	default:
		n.deadLetter(target, l.message, l.sender)
	}
}

// mute returns what a dead letter names as the sender of a request that is told in another way: a PID that discards protoactor's
// DeadLetterResponse, or nil if the request may have run.
func mute(sender *actor.PID, unknown bool) *actor.PID {
	if unknown {
		return nil
	}
	return protoactor.Bind(actor.NewPID(sender.Address, sender.Id), protoactor.Func(func(any) {}))
}

// deadLetter publishes a dead letter. Protoactor answers its sender, which may be nil, in the calling goroutine. A local actor that could
// block that goroutine is therefore left out of the event, and answered apart.
func (n *Node) deadLetter(target *actor.PID, message any, sender *actor.PID) {
	if sender != nil && !isRequest(sender.Id) && n.isLocal(sender.Address) {
		if p, alive := n.system.ProcessRegistry.GetLocal(sender.Id); alive && !protoactor.Prompt(p) {
			n.inlets.PostUser(sender.Id, &actor.DeadLetterResponse{Target: target})
			sender = nil
		}
	}
	n.system.DeadLetter.SendUserMessage(target, &actor.MessageEnvelope{Message: message, Sender: sender})
}

// returned handles a message that an endpoint, or the wait for one, has given up.
func (n *Node) returned(to *endpoint.Endpoint, m *outbound.Accepted, err error) {
	if m.Type.S == string(wire.NoticeAwaited) && to == nil {
		n.requests.undelivered(n.senderOf(m), nil, rma.Unknown(err))
	}
	if stream.IsTarget(m.Target.S) || m.Target.S == wire.NoticeTarget {
		return // both ends learn that the endpoint has ended; what was refused is a dead letter here already
	}
	target := actor.NewPID(m.Address, m.Target.S)
	var message any
	var errDecode error
	own := errors.Is(err, endpoint.ErrOwnAddress)
	if own {
		message, errDecode = n.codec.Decode(m.Type.S, m.Payload, len(m.Payload) > wire.MaxInline)
	} else {
		message, errDecode = n.decodeForReport(m)
	}
	if errDecode != nil {
		undecoded := &Undecoded{Type: m.Type.S, Size: len(m.Payload), Cause: errDecode}
		n.undelivered(to, target, letter{message: undecoded}.from(n.senderOf(m)), err)
		return
	}
	if own {
		n.loopBack(m, message)
		return
	}
	switch message := message.(type) {
	case *actor.Watch:
		n.watches.Failed(n.names.local(message.Watcher.GetId()), target.Id, to, m.Receipt)
	case *actor.Unwatch:
		// There is nothing left to unwatch.
	default:
		system := m.System && !isRequest(target.Id) // a reply may travel as a system message
		n.undelivered(to, target, letter{system: system, message: message}.from(n.senderOf(m)), err)
	}
}

// loopBack delivers a message whose address has turned out to be another name of this node.
func (n *Node) loopBack(m *outbound.Accepted, message any) {
	if !m.System {
		waited := func(sent peerclock.Time) time.Duration { return time.Duration(peerclock.Now() - sent) }
		headers, _ := codec.ParseHeaders(m.Headers, waited) // this node wrote them
		n.inlets.PostUser(n.names.local(m.Target.S), &actor.MessageEnvelope{Header: headers, Message: message, Sender: n.senderOf(m)})
		return
	}
	if w, ok := message.(*actor.Watch); ok {
		n.watches.Forget(n.names.local(w.Watcher.GetId()), m.Target.S, m.Receipt)
	}
	n.inlets.PostSystem(m.Target.S, message)
}

func (n *Node) senderOf(m *outbound.Accepted) *actor.PID {
	if m.Sender.Cache == nil {
		return nil
	}
	return n.senderPID(m.Sender.S)
}
