package actors

import (
	"errors"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/internal/base/escape"
	"railyard/wire"
)

// This part sends and receives the messages between two nodes that wire.Notice lists.

// notify sends a notice about the request with that id at this peer. If it is lost, the request ends with its session or its context.
func (p *peer) notify(id string, kind wire.Notice, d wire.Detail) {
	p.sendNotice(kind, p.sender(p.address, id), d.Encode(), nil)
}

func (p *peer) sendNotice(kind wire.Notice, about outbound.Name, payload []byte, receipt *outbound.Receipt) {
	_ = p.route.TrySend(&outbound.Message{
		System: true, Target: outbound.NewNameOnce(wire.NoticeTarget), Type: p.typeName(string(kind)), Sender: about,
		Payload: payload, Receipt: receipt,
	})
}

// receiveNotice handles a message to wire.NoticeTarget.
func (n *Node) receiveNotice(from *endpoint.Endpoint, d *session.Delivery) {
	q, sender, about := n.requests, n.senderOfDelivery(d), wire.ParseDetail(d.Payload)
	switch wire.Notice(d.Type.S) {
	case wire.NoticeCanceled:
		q.receiveCancel(from, sender)
	case wire.NoticeForwarded:
		q.receiveForwarded(from, sender, request.Hop{ID: about.Number, Address: about.Text})
	case wire.NoticeReleased:
		q.dropCopy(from, sender, nil)
	case wire.NoticeUnknown:
		q.dropCopy(from, sender, unknownAtPeer(about.Text))
	case wire.NoticeHopLost:
		q.receiveHopLost(from, request.Hop{ID: about.Number, Address: about.Text}, about.Incarnation)
	case wire.NoticeAwaited: // the session is all that its sender wants
	case wire.NoticeClockQuery:
		q.answerClockQuery(from, about)
	case wire.NoticeClockReading:
		receiveClockReading(from, about)
	case wire.NoticePermitWanted:
		q.grantPermit(from, sender, about.Number)
	case wire.NoticePermitGranted:
		q.permits.accept(request.ID{Caller: from.Address(), Name: sender.GetId()}, about.Number)
	case wire.NoticePermitRecalled:
		q.permits.recall(request.ID{Caller: from.Address(), Name: sender.GetId()}, about.Number)
	case wire.NoticePermitReturned:
		q.takePermitBack(from, sender, about.Number)
	default: // wire.NoticeRefused; a notice of a later release is malformed as such, and so dropped
		n.receiveRefusal(from, d.Payload)
	}
}

// This part: how the sender's node learns that a message was refused where it arrived, by a message of the framework.

// maxReason bounds the words of a notice, in bytes.
const maxReason = 512

// RefusedError is the cause of a [MessageUndelivered] that the peer received and rejected. It may wrap [ErrUnknownType],
// [ErrBadPayload], [ErrBadHeaders], [ErrReserved] or [ErrNotAllowed].
type RefusedError struct {
	// Peer is the address of the rejecting node, and Reason its explanation.
	Peer, Reason string
	kind         error
}

// Error implements error.
func (e *RefusedError) Error() string { return "refused by the peer: " + escape.Text(e.Reason) }

// Unwrap returns the sentinel error for the refusal, or nil if there is none.
func (e *RefusedError) Unwrap() error { return e.kind }

// refusals are the kinds of refusal; a notice has their number here, counted from 1. It only ever grows at its end.
var refusals = []error{ErrUnknownType, ErrBadPayload, ErrBadHeaders, ErrReserved, ErrNotAllowed}

// tellRefused lets the peer's node know. It waits for nothing.
func (n *Node) tellRefused(from *endpoint.Endpoint, d *session.Delivery, cause error) {
	if d.Target == nil || d.Type == nil {
		return
	}
	r := wire.RefusedMessage{Target: d.Target.S, Type: d.Type.S, Size: uint64(len(d.Payload)), Reason: cause.Error()}
	if len(r.Reason) > maxReason {
		r.Reason = r.Reason[:maxReason]
	}
	r.Reason = strings.ToValidUTF8(r.Reason, "")
	for i, kind := range refusals {
		if errors.Is(cause, kind) {
			r.Kind = uint64(i) + 1
		}
	}
	// Where too much waits already, or the peer is gone, it is known here alone.
	_ = n.peer(from.Address()).route.TrySend(&outbound.Message{Wait: outbound.Overflow,
		Target: outbound.NewNameOnce(wire.NoticeTarget), Type: outbound.NewNameOnce(string(wire.NoticeRefused)), Payload: r.Encode()})
}

// receiveRefusal makes a dead letter of what a peer has refused. Its sender, if it has one, hears of it from the peer.
func (n *Node) receiveRefusal(from *endpoint.Endpoint, payload []byte) {
	r, ok := wire.ParseRefusedMessage(payload)
	if !ok {
		n.log.Debug("malformed refusal notice dropped", zap.String("peer", from.Address()))
		return
	}
	cause := &RefusedError{Peer: from.Address(), Reason: r.Reason}
	if i := r.Kind - 1; i < uint64(len(refusals)) {
		cause.kind = refusals[i]
	}
	n.undelivered(nil, actor.NewPID(from.Address(), r.Target),
		letter{message: &Undecoded{Type: r.Type, Size: int(min(r.Size, maxMaxMessage)), Cause: cause}}, cause)
}
