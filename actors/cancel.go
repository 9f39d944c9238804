package actors

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/codec"
	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rma"
	"railyard/wire"
)

// ErrCallerCanceled is the context.Cause of a handler's context if its caller has canceled the call; see [Cancelable]. It wraps
// context.Canceled.
var ErrCallerCanceled = cause.Reword(context.Canceled, "the caller has canceled the call")

// Cancelable lets a handler stop working for a caller that no longer waits. Pass its result to [Context] or [Await] in place of c:
//
//	actors.Await(actors.Cancelable(c), work, then)
//
// Their context then also ends in these cases, which context.Cause tells apart:
//
//   - [ErrCallerCanceled]: the context of the caller's [Node.Ask] or [Node.AskAsync] was canceled, even while the request was still queued.
//   - [rma.ErrEndpointDown]: the session with the caller's node has ended, for example because that has crashed. This applies to
//     RequestFuture too.
//
// Neither ends a context once the request has been answered or has moved on to another node, and neither applies to other messages.
// The caller's outcome stays rma.ErrOutcomeUnknown, because the handler may finish all the same.
//
// A cancel normally arrives within a round trip. Backpressure does not delay it, but data that is already queued on a slow link does. If
// the request is still in the mailbox, the handler runs later with a context that has already ended. If the request was forwarded, the
// cancel goes to the actor that now has it. Calls and puts that the handler makes with its context are canceled in turn.
func Cancelable(c actor.Context) actor.Context { return cancelable{withoutCancelable(c)} }

// cancelable marks the context of a handler that has opted in.
type cancelable struct{ actor.Context }

func withoutCancelable(c actor.Context) actor.Context {
	if marked, ok := c.(cancelable); ok {
		return marked.Context
	}
	return c
}

// maxCallID is the length of the longest id of a call: its prefix, and 64 bits in base 32.
const maxCallID = len(local.CallPrefix) + 13

// giveUp ends a call whose context has ended with err. The handlers know of a deadline by themselves, so only a cancel is sent to them.
func (c *call) giveUp(err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		c.Abandon(c.explainTimeout(err))
		return
	}
	n := c.node
	id := request.ID{Caller: n.address, Name: c.id()}
	for by, address := range c.Cancel(cause.Ended(err, nil), func() { n.requests.cancels.Cancel(id, ErrCallerCanceled) }) {
		if sent, ok := by.(*carrier); ok && sent.to != nil {
			sent.to.sendCancel(id)
		} else {
			n.peer(address).sendCancel(id)
		}
	}
}

func (p *peer) sendCancel(id request.ID) {
	p.sendNotice(wire.NoticeCanceled, p.sender(id.Caller, id.Name), wire.Detail{}.Encode(), nil)
}

// idOf returns the ID of the call or future that a PID stands for.
func (q *requests) idOf(pid *actor.PID) request.ID {
	return request.ID{Caller: q.node.outward(pid).Address, Name: pid.Id}
}

// cancelCopy sends a cancel to a node that gets a copy of this node's call, if that call was canceled before the copy was known.
func (q *requests) cancelCopy(call *actor.PID, address string) {
	n := q.node
	if call == nil || !n.isLocal(call.Address) || n.isLocal(address) {
		return
	}
	if id := q.idOf(call); q.cancels.Has(id) {
		n.peer(address).sendCancel(id)
	}
}

// receiveCancel handles the cancel of a call, whose PID may be nil. A node may cancel only its own calls.
func (q *requests) receiveCancel(from *endpoint.Endpoint, call *actor.PID) {
	if isCall(call.GetId()) && len(call.Id) <= maxCallID && call.Address == from.Address() {
		q.cancels.Cancel(q.idOf(call), ErrCallerCanceled)
	}
}

// followCaller returns a context that also ends when the request of sender is canceled or loses its session.
func (q *requests) followCaller(parent context.Context, sender *actor.PID) (ctx context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(parent)
	f := &request.Follower{ID: q.idOf(sender), Canceled: cancel, Removed: make(chan struct{})}
	canceled := q.cancels.Follow(f)
	foreign, _ := protoactor.Bound(sender).(*foreignRequest)
	switch {
	case foreign != nil && foreign.Ended(): // checked after Follow, so that an answer from another goroutine cannot fall in between
		q.cancels.End(f, nil)
	case canceled:
		q.cancels.End(f, ErrCallerCanceled)
	case foreign != nil:
		q.followSession(ctx, f, foreign.sessionDone)
	}
	unwatch := context.AfterFunc(parent, func() { q.cancels.End(f, nil) })
	return ctx, func() {
		unwatch()
		q.cancels.End(f, nil)
		cancel(nil)
	}
}

// followSession ends a follower when done is closed. That is nil for a request that another node has forwarded: its session is the one
// that the reply would take, which may have to be opened.
func (q *requests) followSession(ctx context.Context, f *request.Follower, done <-chan struct{}) {
	lost := func() {
		q.cancels.End(f, cause.Reword(rma.ErrEndpointDown, "the session with the caller at %s has ended", f.ID.Caller))
	}
	select {
	case <-done: // the handler finds its context ended, and need not begin
		lost()
		return
	default:
	}
	go func() {
		if done == nil {
			e, err := q.node.Connect(ctx, f.ID.Caller)
			switch {
			case err == nil:
				done = e.Done()
			case ctx.Err() == nil && !errors.Is(err, rma.ErrLimit): // a node that has reached its MaxPeers is alive
				lost()
			}
		}
		select {
		case <-done:
			lost()
		case <-f.Removed:
		}
	}()
}

// Deadline returns the time, on this node's clock, at which the caller of the current message stops waiting. It reports false unless the
// message came from a call with a deadline. Forward keeps it.
//
// Clocks need not agree, because each node measures the offset of its peers' clocks. The result is late only by the network's latency, and
// by 0.01 % of the time since that measurement.
func Deadline(c actor.Context) (time.Time, bool) { return codec.Deadline(c.MessageHeader()) }

// Context returns a context that ends at the [Deadline] of the current message, if it has one. Use it for the calls, puts and gets that
// serve the request. If c is from [Cancelable], it also ends when the caller cancels or is lost.
func Context(c actor.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := requestContext(c)
	return context.WithValue(ctx, requestKey{}, ctx), cancel
}

// requestKey leads from a context that is derived from a result of Context to the context of that request.
type requestKey struct{}

func requestContext(c actor.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := deadlineContext(c)
	if _, optedIn := c.(cancelable); !optedIn || !isRequest(c.Sender().GetId()) || NodeOf(c) == nil {
		return ctx, cancel
	}
	ctx, release := NodeOf(c).requests.followCaller(ctx, c.Sender())
	return ctx, func() {
		release()
		cancel()
	}
}

func deadlineContext(c actor.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := Deadline(c); ok {
		return context.WithDeadline(context.Background(), deadline)
	}
	return context.WithCancel(context.Background())
}

// waited returns how long a message has waited that the peer stamped at sent.
func (q *requests) waited(from *endpoint.Endpoint, sent peerclock.Time) time.Duration {
	now := peerclock.Now()
	delay, check := endpoint.PeerOf(from).PeerClock().Delay(sent, now)
	if check {
		q.node.peer(from.Address()).notify(local.FuturePrefix, wire.NoticeClockQuery, wire.Detail{Number: uint64(now)})
	}
	return delay
}

// answerClockQuery adds this node's clock reading to the peer's, and sends both back.
func (q *requests) answerClockQuery(from *endpoint.Endpoint, query wire.Detail) {
	query.Text = strconv.FormatInt(int64(peerclock.Now()), 10)
	q.node.peer(from.Address()).notify(local.FuturePrefix, wire.NoticeClockReading, query)
}

// receiveClockReading measures the peer's clock again, from its answer to a query.
func receiveClockReading(from *endpoint.Endpoint, answer wire.Detail) {
	now := peerclock.Now()
	if reading, err := strconv.ParseInt(answer.Text, 10, 64); err == nil {
		endpoint.PeerOf(from).PeerClock().Measured(peerclock.Time(answer.Number), peerclock.Time(reading), now)
	}
}
