package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/flow"
	"railyard/endpoint"
)

// PeerFlow is how full the windows between this node and a peer are.
type PeerFlow struct {
	// Peer is the peer node's address.
	Peer string
	// Out is about messages to the peer.
	Out endpoint.Flow
	// Unprocessed are the bytes of the peer's messages that actors here have not processed; Busy is how many actors
	// had some when it was looked at last.
	Unprocessed uint64
	Busy        int
}

// Flow tells, for each peer that has an endpoint, how full the windows are, in the order of their addresses.
func (n *Node) Flow() []PeerFlow {
	held := n.inlets.Held()
	var list []PeerFlow
	for _, e := range n.manager().Endpoints() {
		list = append(list, PeerFlow{Peer: e.Address(), Out: e.Flow(), Unprocessed: held[e].Bytes, Busy: held[e].Actors})
	}
	return list
}

// Overflow returns how many bytes of Config.MaxOverflow are in use.
func (n *Node) Overflow() uint64 { return n.manager().Overflow() }

// Mailbox gives an actor a mailbox for many messages from other nodes: those that come together get in together, and are taken out
// together, which costs each of them less than half as much.
//
//	props := actor.PropsFromProducer(newCounter, actor.WithMailbox(actors.Mailbox()))
//
// Otherwise it is like protoactor's own unbounded one: system messages go first, one message is processed at a time, and those of one
// sender in their order.
func Mailbox() actor.MailboxProducer { return func() actor.Mailbox { return new(flow.Inbox) } }
