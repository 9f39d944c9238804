package local

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// Request is told what happens to a message. It is the process that the message's sender PID is bound to. Package
// actors/internal/request documents the events, and decides on the outcome. No method blocks.
type Request interface {
	Begin() (mark int32)
	Return(mark int32)
	Panicked()
	Route() (mark int32)
	Routed(mark int32)
	Pass()
	Drop(cause error)
	// Caller returns the caller's context while a router sends the request in the caller's goroutine, and otherwise nil. wait reports
	// whether that goroutine may block.
	Caller() (ctx context.Context, wait bool)
}

// Remote is implemented by the processes that stand for the actors of other nodes. They report on requests themselves.
type Remote interface{ Remote() }

func requestOf(message any) Request {
	if envelope, ok := message.(*actor.MessageEnvelope); ok && envelope.Sender != nil {
		request, _ := protoactor.Bound(envelope.Sender).(Request)
		return request
	}
	return nil
}

// Handover is a message on its way to a process.
type Handover struct {
	// Followed means that the process is an actor that has a Life, so that no later message to it needs Hand.
	Followed bool

	routed Request
	mark   int32
}

// Hand makes sure that a request learns what the process does with it. Call it before posting any message that may be a request, and Done
// afterwards.
func Hand(system *actor.ActorSystem, id string, p actor.Process, message any) Handover {
	request := requestOf(message)
	if request == nil || p == actor.Process(system.DeadLetter) {
		return Handover{}
	}
	if follow(p) != nil {
		return Handover{Followed: true}
	}
	if _, remote := p.(Remote); remote {
		return Handover{}
	}
	if protoactor.IsRouter(p) {
		if l := follow(protoactor.RouterActor(system, id)); l != nil {
			inner := actor.UnwrapEnvelopeMessage(message)
			if protoactor.ManagesRouter(inner) {
				return Handover{}
			}
			if _, poison := inner.(*actor.PoisonPill); !poison {
				l.router.Store(true)
				l.InterceptSends(l)
				return Handover{routed: request, mark: request.Route()}
			}
		}
	}
	request.Return(request.Begin()) // there is no telling what this process does, so it counts as having run the request
	return Handover{}
}

// Done ends the handover.
func (h Handover) Done() {
	if h.routed != nil {
		h.routed.Routed(h.mark)
	}
}

// Sending implements protoactor.Hooks. It follows a request to the next actor. A router sends in its caller's goroutine, so it waits for a
// full mailbox only as long as that caller would.
func (l *Life) Sending(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) {
	request := requestOf(message)
	if request == nil || to == nil {
		l.Send(c, to, message)
		return
	}
	request.Pass()
	system := c.ActorSystem()
	next, _ := system.ProcessRegistry.Get(to)
	defer Hand(system, to.Id, next, message).Done()
	if ctx, wait := request.Caller(); ctx == nil || !l.router.Load() {
		l.Send(c, to, message)
	} else if err := PostWithin(ctx, wait, to.Id, next, func() { l.Send(c, to, message) }); err != nil {
		request.Drop(err)
	}
}

// Resume runs a continuation, in the actor's goroutine, as a handler of the request that has this sender. Both that and the
// incarnation may be nil.
func (i *Incarnation) Resume(sender *actor.PID, continuation func()) {
	if request, ok := protoactor.Bound(sender).(Request); ok && i != nil && i.life.Invoker != nil {
		request.Pass()
		i.life.serve(request, continuation)
	} else {
		continuation()
	}
}

// Forsake reports that an actor will not finish the request that has this sender. The sender may be nil.
func Forsake(sender *actor.PID, cause error) {
	if request, ok := protoactor.Bound(sender).(Request); ok {
		request.Pass()
		request.Drop(cause)
	}
}
