package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/flow"
	"railyard/endpoint"
)

// PeerFlow is the flow-control state between this node and one peer.
type PeerFlow struct {
	// Peer is the peer node's address.
	Peer string
	// Out covers messages to the peer.
	Out endpoint.Flow
	// Unprocessed counts the bytes from the peer that local actors have not processed. Busy counts those actors, as last sampled.
	Unprocessed uint64
	Busy        int
}

// Flow returns the flow-control state of each connected peer, sorted by address.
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

// Mailbox returns an unbounded mailbox that enqueues and dequeues remote messages in batches. Use it for actors with a high
// message rate:
//
//	props := actor.PropsFromProducer(newCounter, actor.WithMailbox(actors.Mailbox()))
//
// As with protoactor's default, system messages go first, and each sender's messages are processed one at a time, in order.
func Mailbox() actor.MailboxProducer { return func() actor.Mailbox { return new(flow.Inbox) } }
