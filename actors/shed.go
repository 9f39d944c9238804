package actors

import (
	"errors"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
)

// ErrOverloaded means that a call has waited too long for an actor with [ShedAfter]. It has not run, and never will. Pause before you try
// again. If a handler answers with the ErrOverloaded of a call of its own, its caller gets a [*ReplyError] that does not match it.
var ErrOverloaded = request.ErrOverloaded

// ShedAfter makes an actor refuse each call that has waited at its node for longer than d, so that it answers the others in time. The call
// does not run, and fails with [ErrOverloaded] when its turn comes. Choose d well below the callers' deadline. A d that is not positive
// turns this off. The wait for the decoding of other messages counts too.
//
//	props := actor.PropsFromProducer(newPrices, actors.ShedAfter(50*time.Millisecond))
//
// A RequestFuture from another node is refused like a call. One from the same node always runs, since the node does not see when it is
// sent. So do Send, Request, notifications, continuations of [Await], system messages, a PoisonPill and an actor.MessageBatch.
//
// The wait of a call that an actor has forwarded begins with that. Its refusal is an rma.ErrOutcomeUnknown, because the forwarder has run.
// So is that of a call which a router on a third node has passed on.
//
// A caller of v0.10.0 or earlier gets actor.ErrDeadLetter. A custom mailbox must have the field that [Mailbox] describes.
func ShedAfter(d time.Duration) actor.PropsOption { return protoactor.WithWaitLimit(max(d, 0)) }

// overloadedTarget is the Target of the DeadLetterResponse that refuses a future. A future of any release takes that for a dead letter.
const overloadedTarget = reservedPrefix + "overloaded"

// Shed implements local.Recorder.
func (recorder) Shed(system *actor.ActorSystem, id string) {
	if n, ok := system.Extensions.Get(extensionID).(*Node); ok {
		n.records.incidents.Shed(id)
	}
}

// shedUndecoded refuses a peer's own call that has waited too long for a decoder, and reports whether it has. Decoding it first would keep
// the later ones waiting just as long.
func (n *Node) shedUndecoded(from *endpoint.Endpoint, d *session.Delivery, waited time.Duration) bool {
	id, sender := n.names.local(d.Target.S), n.senderOfDelivery(d)
	if !isCall(sender.GetId()) || sender.GetAddress() != from.Address() || strings.HasPrefix(id, reservedPrefix) {
		return false
	}
	process, _ := n.system.ProcessRegistry.GetLocal(id)
	if limit := local.WaitLimit(process); limit == 0 || waited <= limit {
		return false
	}
	if err := n.authorize(Access{Peer: from.Address(), Target: id, Message: d.Type.S}); err != nil {
		n.refuseSafely(from, d, err)
		return true
	}
	n.records.incidents.Shed(id)
	n.peer(sender.GetAddress()).process(sender.GetId()).reportOverload()
	return true
}

// reportOverload tells the call or future that p stands for that its request was refused. It never waits.
func (p *process) reportOverload() {
	if isCall(p.id) {
		p.failCall(failureRefused, ErrOverloaded)
		return
	}
	_ = p.sendOrQueue(letter{message: &actor.DeadLetterResponse{Target: &actor.PID{Id: overloadedTarget}}}) // see failCall
}

// receiveOverload fails the future with that id if the message is the refusal of its request, and reports whether it has.
func (q *requests) receiveOverload(from *endpoint.Endpoint, id string, message any) bool {
	response, dead := message.(*actor.DeadLetterResponse)
	if !dead || response.GetTarget().GetId() != overloadedTarget || !isFuture(id) {
		return false
	}
	r := q.table.Get(q.node.names.local(id))
	if r != nil {
		r.DropAt(from, ErrOverloaded)
	}
	return r != nil
}

// replyError returns the error of a call that an actor has answered with err. That actor has run, whatever its own calls have met.
func replyError(err error) *ReplyError {
	if errors.Is(err, ErrOverloaded) {
		err = cause.Without(err, ErrOverloaded)
	}
	return &ReplyError{err}
}
