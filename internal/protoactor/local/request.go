package local

import (
	"context"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
)

// Request is told what happens to a message. It is the process that the message's sender PID is bound to. Package
// actors/internal/request documents the events, and decides on the outcome. No method blocks.
type Request interface {
	Begin() (mark int32)
	Return(mark int32) (kept, open bool)
	AfterEnd(f func())
	Panicked()
	Route() (mark int32)
	Routed(mark int32)
	Pass()
	Drop(cause error)
	Queue(at peerclock.Time)
	Requeue(at peerclock.Time)
	// Expect announces that the actor which gets the message next has that wait limit.
	Expect(limit time.Duration)
	Shed(queuedBefore peerclock.Time, by Shedder) bool
	// Caller returns the caller's context while a router sends the request in the caller's goroutine, and otherwise nil. wait reports
	// whether that goroutine may block.
	Caller() (ctx context.Context, wait bool)
}

// Kind says whether a message is a request, and of which kind. The id of its sender shows that, also to other nodes.
type Kind uint8

const (
	// OneWay is a message whose sender is an actor, or nobody.
	OneWay Kind = iota
	// Future is the request of one of protoactor's futures.
	Future
	// Call is the request of an Ask.
	Call
	// AsyncCall is that of an AskAsync, whose sender does not wait.
	AsyncCall
)

const (
	// FuturePrefix begins the ids that protoactor gives to futures, and to nothing else.
	FuturePrefix = "future$"
	// CallPrefix begins the id that a call's request names as its sender. To a peer it is a future's id, so that peer
	// replies, forwards and authorizes as it does for futures. Protoactor never generates the dot.
	CallPrefix = FuturePrefix + "."
	// AsyncSuffix ends the id of an AsyncCall.
	AsyncSuffix = "z"
)

// KindOf returns the kind of the messages whose sender has that id.
func KindOf(id string) Kind {
	switch {
	case !strings.HasPrefix(id, FuturePrefix):
		return OneWay
	case !strings.HasPrefix(id, CallPrefix):
		return Future
	case strings.HasSuffix(id, AsyncSuffix):
		return AsyncCall
	}
	return Call
}

// IsRequest reports whether somebody waits for an answer.
func (k Kind) IsRequest() bool { return k != OneWay }

// IsCall reports whether that is an Ask or an AskAsync.
func (k Kind) IsCall() bool { return k == Call || k == AsyncCall }

// Shedder is an actor that refuses requests.
type Shedder = interface{ CountRefusal() }

// Remote is implemented by the processes that stand for the actors of other nodes. They report on requests themselves.
type Remote interface{ Remote() }

// RequestOf returns the request that a message is a copy of, or nil.
func RequestOf(message any) Request {
	if envelope, ok := message.(*actor.MessageEnvelope); ok && envelope.Sender != nil {
		request, _ := protoactor.Bound(envelope.Sender).(Request)
		return request
	}
	return nil
}

// Handover is a message on its way to a process.
type Handover struct {
	// To is the process that must get the message.
	To actor.Process
	// Followed means that the process is an actor that has a Life and no wait limit, so that no later message to it needs Hand.
	Followed bool

	routed Request
	mark   int32
}

// Hand makes sure that a request learns what the process does with it. Call it before posting any message that may be a request, and Done
// afterwards.
func Hand(system *actor.ActorSystem, id string, p actor.Process, message any) Handover {
	request := RequestOf(message)
	if _, remote := p.(Remote); request == nil || remote || p == actor.Process(system.DeadLetter) {
		return Handover{To: p}
	}
	if protoactor.MailboxOf(p).Spawning() { // the sender could not wait for it
		return Handover{To: system.DeadLetter}
	}
	if l := follow(p); l != nil {
		if l.WaitLimit > 0 {
			request.Expect(l.WaitLimit)
		}
		return Handover{To: p, Followed: l.WaitLimit == 0}
	}
	if inner := actor.UnwrapEnvelopeMessage(message); protoactor.IsRouter(p) {
		if protoactor.RouterStopping(p) {
			return Handover{To: system.DeadLetter}
		}
		if protoactor.ManagesRouter(inner) {
			return Handover{To: Hand(system, id, protoactor.RouterActor(system, id), message).To}
		}
		if _, poison := inner.(*actor.PoisonPill); !poison && routing.Intercept(system, id, p) {
			return Handover{To: p, routed: request, mark: request.Route()}
		}
	}
	request.Return(request.Begin()) // there is no telling what this process does, so it counts as having run the request
	return Handover{To: p}
}

// Done ends the handover. Defer it.
func (h Handover) Done() {
	if h.routed == nil {
		return
	}
	if protoactor.RouterStopping(h.To) {
		_ = recover() // a pool may have lost its routees since Hand
	}
	h.routed.Routed(h.mark)
}

// Sending implements protoactor.Hooks. It follows a request to the next process.
func (l *Life) Sending(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) bool {
	if m := l.mover(); m != nil {
		m.NoteFollowUp(to)
	}
	request := RequestOf(message)
	if request == nil || to == nil {
		return false
	}
	request.Pass()
	request.Queue(peerclock.Now())
	deliver(c, l.Middleware, to, protoactor.Resolve(c.ActorSystem(), to), message)
	return true
}

func deliver(c actor.SenderContext, middleware actor.SenderFunc, to *actor.PID, next actor.Process, message any) {
	h := Hand(c.ActorSystem(), to.Id, next, message)
	defer h.Done()
	protoactor.Deliver(c, middleware, to, h.To, message)
}

var routing protoactor.Routing

func init() { routing = protoactor.NewRouting(route) }

// route is Sending for a router. That sends in its caller's goroutine, so it waits for a full mailbox only as long as that caller would.
func route(c actor.SenderContext, to *actor.PID, message *actor.MessageEnvelope) {
	request := RequestOf(message)
	if request == nil || to == nil {
		c.Send(to, protoactor.Bare(message))
		return
	}
	request.Pass()
	next := protoactor.Resolve(c.ActorSystem(), to)
	if ctx, wait := request.Caller(); ctx == nil {
		deliver(c, nil, to, next, message)
	} else if err := PostWithin(ctx, wait, next, func() { deliver(c, nil, to, next, message) }); err != nil {
		request.Drop(err)
	}
}
