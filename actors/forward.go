package actors

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/rma"
)

// A node that forwards another node's request keeps the requesting future informed, by notices to noticeTarget that name the future as
// their sender. They have no payload, so releases that know only refusal notices drop them.
const (
	// forwardedType means that the reply may come from another node, even after the forwarder's session has ended.
	forwardedType = "railyard.Forwarded"
	// forwardUnknownType means that the forwarder's session with the next node ended before that confirmed the request.
	forwardUnknownType = "railyard.ForwardUnknown"
)

// isForeignFuture reports whether the PID, which may be nil, is a future of another node.
func (n *Node) isForeignFuture(pid *actor.PID) bool {
	return pid != nil && isFuture(pid.Id) && !n.isLocal(pid.Address)
}

// notifyRequester sends a notice about a forwarded request. If it is lost, the future fails with its session or times out.
func (n *Node) notifyRequester(future *actor.PID, typeName string) {
	p := n.peer(future.Address)
	_ = p.route.TrySend(&endpoint.Outgoing{
		System: true, Target: endpoint.NewRefOnce(noticeTarget), Type: p.typeName(typeName), Sender: p.sender(future.Address, future.Id),
	})
}

// receiveForwardNotice applies a notice, and reports whether the message was one.
func (n *Node) receiveForwardNotice(from *endpoint.Endpoint, d *session.Delivery) bool {
	if d.Type.S != forwardedType && d.Type.S != forwardUnknownType {
		return false
	}
	switch future := n.senderOfDelivery(d); {
	case !n.isOurFuture(future):
	case d.Type.S == forwardedType:
		n.futures.markForwarded(future.Id, from)
	default:
		n.futures.failUnknown(future.Id, anyRequest,
			fmt.Errorf("%s lost the node to which it forwarded the request: %w", from.Address(), rma.ErrEndpointDown))
	}
	return true
}
