package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/connect"
	"railyard/endpoint"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// Ask sends a request to a local or remote actor, and waits until that answers with Respond, or ctx ends. The request is sent at most
// once. Use an actor.MessageEnvelope to add headers. Inside Receive, use [Node.AskAsync]. Respond(nil) is a success without a reply.
//
// Test its error in this order:
//
//   - [rma.ErrOutcomeUnknown]: the actor may have run, or may still. The error also wraps the cause: ctx's error, the reason why the
//     session ended, or [ErrBadReply].
//   - A [*ReplyError]: the actor answered with an error.
//   - Any other: the request was not processed and never will be. Examples are actor.ErrDeadLetter, [rma.ErrNoRoute],
//     [rma.ErrWindowFull] and the errors of [Node.Send]. For a request that was forwarded, this is about the last actor.
//
// If the actor fails or stops without an answer, the call waits until ctx ends. Give ctx a deadline; the actor sees it in [Deadline].
//
// A local router with a full bounded mailbox behind it, or a custom mailbox that blocks, holds up both forms as it would a Send.
func (n *Node) Ask(ctx context.Context, to *actor.PID, message any) (reply any, err error) {
	message, end := n.traceCall(ctx, to, message)
	if end != nil {
		defer func() { end(err) }()
	}
	c := &call{done: make(chan struct{})}
	if err := n.startCall(ctx, c, to, message); err != nil {
		return nil, callError(to, err)
	}
	select {
	case <-c.done:
	case <-ctx.Done():
		c.fail(rma.Unknown(ctx.Err()))
		<-c.done
	}
	return c.reply, callError(to, c.err)
}

// Ask is [Node.Ask] for a reply of type R. A reply of another type is [ErrBadReply].
func Ask[R any](ctx context.Context, n *Node, to *actor.PID, message any) (R, error) {
	reply, err := n.Ask(ctx, to, message)
	typed, ok := reply.(R)
	if err == nil && !ok {
		err = callError(to, badReply(fmt.Sprintf("got %T, want %v", reply, reflect.TypeFor[R]())))
	}
	return typed, err
}

// Answer is the result of [Node.AskAsync].
type Answer struct {
	// Tag is the value that was passed to AskAsync.
	Tag any
	// Reply and Err are what [Node.Ask] would have returned.
	Reply any
	Err   error
}

// AskAsync is [Node.Ask] for use inside Receive: it never waits. If it returns nil, the local actor self gets exactly one [*Answer] with
// the tag. Otherwise the request was not sent, and there is no Answer. Where Ask would wait for a slow target, it returns
// [rma.ErrWindowFull].
//
// ctx bounds the whole call, so it must outlive Receive.
func (n *Node) AskAsync(ctx context.Context, to *actor.PID, message any, self *actor.PID, tag any) error {
	if self.GetId() == "" || !n.isLocal(self.Address) {
		return fmt.Errorf("the actor that gets the answer must be local: %w", ErrNoTarget)
	}
	id := n.names.local(self.Id)
	message, end := n.traceCall(ctx, to, message)
	c := new(call)
	c.then = func() {
		err := callError(to, c.err)
		if end != nil {
			go end(err) // it may block, and this may be a connection's reader
		}
		n.inlets.PostUser(id, &Answer{Tag: tag, Reply: c.reply, Err: err})
	}
	if err := callError(to, n.startCall(ctx, c, to, message)); err != nil {
		if end != nil {
			end(err)
		}
		return err
	}
	c.endWith(ctx)
	return nil
}

// Deadline returns the time, on this node's clock, at which the caller of the current message stops waiting. It reports false unless the
// message came from a call with a deadline. Forward keeps it.
//
// Clocks need not agree, because the remaining time is sent. The result is therefore late by the time that the request was in transit.
func Deadline(c actor.Context) (time.Time, bool) { return codec.Deadline(c.MessageHeader()) }

// Context returns a context that ends at the [Deadline] of the current message, if it has one. Use it for the calls, puts and gets that
// serve the request.
func Context(c actor.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := Deadline(c); ok {
		return context.WithDeadline(context.Background(), deadline)
	}
	return context.WithCancel(context.Background())
}

func callError(to *actor.PID, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("calling %s/%s: %w", to.GetAddress(), to.GetId(), err)
}

// startCall sends a call's request. After an error, nothing was sent and the call never finishes.
func (n *Node) startCall(ctx context.Context, c *call, to *actor.PID, message any) error {
	l := letterOf(message)
	switch {
	case to.GetId() == "":
		return ErrNoTarget
	case l.message == nil:
		return ErrNilMessage
	case ctx.Err() != nil:
		return ctx.Err()
	}
	n.futures.open(c)
	err := endpoint.ErrOwnAddress
	if !n.isLocal(to.Address) {
		err = n.peer(to.Address).process(to.Id).sendCall(ctx, c, l)
	}
	if err != nil && errors.Is(err, endpoint.ErrOwnAddress) {
		err = n.sendLocalCall(ctx, c, to.Id, l)
	}
	if err != nil {
		n.futures.take(c.id)
	}
	return err
}

// sendCall sends a request to a remote actor. A caller that can wait connects first: a request that waited for the connection in the
// route's backlog could not be taken back, and its outcome would be unknown.
func (p *process) sendCall(ctx context.Context, c *call, l letter) error {
	o := takeOutgoing()
	defer o.free()
	l.sender = nil
	if err := p.prepare(o, l); err != nil {
		return err
	}
	route, waits := p.peer.route, c.then == nil
	if waits && route.Endpoint() == nil {
		connecting, done := connect.Context(ctx)
		defer done()
		if _, err := p.peer.node.Connect(connecting, p.peer.address); err != nil {
			return err
		}
	}
	if deadline, ok := ctx.Deadline(); ok {
		if err := o.setHeaders(codec.AppendDeadline(o.headers[:len(o.Headers)], deadline)); err != nil {
			return err
		}
	}
	o.Sender, o.Receipt = &c.sender, &c.first.receipt
	if waits {
		return route.Send(ctx, &o.Outgoing)
	}
	return route.TrySend(&o.Outgoing)
}

func (n *Node) sendLocalCall(ctx context.Context, c *call, id string, l letter) error {
	request := &actor.MessageEnvelope{Message: l.message, Sender: protoactor.BoundPID(n.system, c.id, c)}
	deadline, limited := ctx.Deadline()
	if headers := l.header != nil && l.header.Length() > 0; headers || limited {
		request.Header = make(map[string]string)
		if headers {
			maps.Copy(request.Header, l.header.ToMap())
		}
		if limited {
			codec.SetDeadline(request.Header, deadline)
		}
	}
	return n.sendLocal(ctx, n.system.NewLocalPID(id), request, c.then == nil)
}
