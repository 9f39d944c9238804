package actors

import (
	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/session"
	"railyard/wire"
)

// This file sends and receives the messages between two nodes that wire.Notice lists.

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
