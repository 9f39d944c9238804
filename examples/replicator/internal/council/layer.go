package council

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"railyard/actors"
)

// service is what the streams are dialed by.
const service = "council"

// layer is raft's way to other members. Owner: raft's transport, which closes it.
type layer struct {
	net.Listener
	node *actors.Node
	ctx  context.Context // ends dials in progress
}

// Dial implements raft.StreamLayer. An address is a node's.
func (l *layer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx := l.ctx
	if timeout > 0 {
		brief, done := context.WithTimeout(ctx, timeout)
		defer done()
		ctx = brief
	}
	return l.node.Dial(ctx, string(address), service)
}

// Addr is the node's address: what other members dial.
func (l *layer) Addr() net.Addr { return address(l.node.Address()) }

type address string

// Network implements net.Addr.
func (address) Network() string { return "rails" }

// String implements net.Addr.
func (a address) String() string { return string(a) }
